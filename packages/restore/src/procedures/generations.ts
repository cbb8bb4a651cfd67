/** Opens the next generation of a cluster, and finds one that an interrupted command has opened. */
import { messageOf } from "@patina/base";
import {
  finishedKey,
  isUnreadable,
  latestGeneration,
  listCheckpoints,
  type Manifest,
  newestGeneration,
  type ObjectStore,
  openGeneration,
} from "@patina/checkpoint";
import { findRouter, GLOBAL_CLUSTER } from "@patina/operator";
import { z } from "zod";
import { floorOf } from "@patina/backup";
import type { AskedAgent } from "./agents.js";
import { planSchema, type RestoreCluster, type RestorePlan } from "./request.js";
import { type KnownRegion, regionsAt } from "./routers.js";

/** By then the agents have followed on their own, and the same command means another restore. */
const RESUMED_WITHIN_MS = 3_600_000;
/** Three times the pause between the checkpoints of an idle region. */
const CHECKPOINTED_WITHIN_MS = 15 * 60_000;

const resumeSchema = z.object({ request: z.string(), plan: planSchema });

/** Above every generation that is in use. Chosen before the long work, so that of two operators at once only one can open it. */
export async function nextGeneration(
  restore: RestoreCluster,
  objects: ObjectStore,
  running: readonly AskedAgent[],
): Promise<number> {
  const known = [await newestGeneration(objects, restore.cluster), await publishedGeneration(restore, objects)];
  return Math.max(1, ...known, ...running.map(({ generation }) => generation)) + 1;
}

/** The global tier refuses lower generations than it knows, and an object store that was emptied no longer knows how high they were. */
async function publishedGeneration(restore: RestoreCluster, objects: ObjectStore): Promise<number> {
  const published = await publishedRegion(restore);
  if (published !== undefined && restore.source === undefined) await warnOfOldStore(restore, objects, published);
  return published?.generation ?? 0;
}

async function publishedRegion({ fleet, cluster, say }: RestoreCluster): Promise<KnownRegion | undefined> {
  if (cluster === GLOBAL_CLUSTER || fleet.global.length === 0) return undefined;
  try {
    return (await regionsAt(await findRouter(fleet))).find(({ region }) => region === cluster);
  } catch (thrown) {
    say(`the global tier does not answer, so only the object store knows earlier generations: ${messageOf(thrown)}`);
    return undefined;
  }
}

/** A store that was left by hand has no mark. It is no refusal, since a region may take checkpoints only on request. */
async function warnOfOldStore(
  { cluster, from, say }: RestoreCluster,
  objects: ObjectStore,
  { generation, heartbeatMs }: KnownRegion,
): Promise<void> {
  const takenAtMs = Math.max(0, Math.floor(heartbeatMs - CHECKPOINTED_WITHIN_MS));
  if (from !== "latest" || (await listCheckpoints(objects, cluster, { generation, takenAtMs }, 1)).length > 0) return;
  say(
    `the routers heard ${cluster} at ${new Date(heartbeatMs).toISOString()}, but ${objects.url} has no checkpoint of its last ${CHECKPOINTED_WITHIN_MS / 60_000} minutes. If its agents used another store, restore again with --store`,
  );
}

/** Throws `checkpoint-conflict` if another operator was first. */
export async function openNextGeneration(
  restore: RestoreCluster,
  objects: ObjectStore,
  opening: Manifest,
  plan: RestorePlan,
): Promise<void> {
  const { cluster, reason, asked } = restore;
  const atMs = Math.floor(await objects.now());
  await openGeneration(objects, cluster, {
    generation: plan.generation,
    parent: plan.generation - 1,
    reason: asked?.reason ?? reason,
    manifestId: opening.id,
    floor: String(floorOf(opening, atMs)),
    atMs,
    by: asked === undefined ? "patina" : [asked.by, asked.user].filter(Boolean).join(" as "),
    ...(plan.refused === undefined ? {} : { refused: plan.refused }),
    resume: JSON.stringify({ request: requestOf(restore), plan }),
  });
}

/** Opening a further generation for the same request would discard what was written since the first. */
export async function interruptedPlan(restore: RestoreCluster, objects: ObjectStore): Promise<RestorePlan | undefined> {
  try {
    const opened = await latestGeneration(objects, restore.cluster);
    if (opened?.resume === undefined || (await objects.now()) - opened.atMs > RESUMED_WITHIN_MS) return undefined;
    const { data: begun } = resumeSchema.safeParse(JSON.parse(opened.resume));
    if (begun?.request !== requestOf(restore)) return undefined;
    return (await objects.head(finishedKey(restore.cluster, opened.generation))) === undefined ? begun.plan : undefined;
  } catch (thrown) {
    // The next generation is the cure for a damaged record.
    if (thrown instanceof SyntaxError || isUnreadable(thrown)) return undefined;
    throw thrown;
  }
}

export async function markFinished(objects: ObjectStore, { cluster, generation }: RestorePlan): Promise<void> {
  await objects.putIfAbsent(finishedKey(cluster, generation), Buffer.from('{"fmt":1}'));
}

function requestOf({ from, source, reason }: RestoreCluster): string {
  return JSON.stringify([from, source?.url, reason]);
}
