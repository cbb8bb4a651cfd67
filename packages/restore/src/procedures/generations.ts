/**
 * Chooses and opens a cluster's next generation, the numbered period that each restore begins. Opening a generation
 * means writing its record to the object store, and this single write commits the restore. The record also contains the
 * request and the plan, so that a second run of an interrupted command can resume instead of restoring again.
 */
import { timestampFloorOf } from "@patina/backup";
import { messageOf } from "@patina/base";
import {
  finishedKey,
  type GenerationRecord,
  isUnreadable,
  readGeneration,
  readLatestGenerationRecord,
  listCheckpoints,
  type Manifest,
  highestGenerationInUse,
  type ObjectStore,
  openGeneration,
} from "@patina/checkpoint";
import { findRouter, GLOBAL_CLUSTER } from "@patina/operator";
import { z } from "zod";
import { CHECKPOINTED_WITHIN_MS } from "./cluster-up-or-down.ts";
import { keepsLeasedRows, planSchema, type RestoreCluster, type RestorePlan } from "./request.ts";
import { type KnownRegion, regionsAt } from "./routers.ts";
import type { Survey } from "./survey.ts";

/**
 * How long an interrupted restore can be resumed. By then the agents have switched on their own, so the same command
 * means a new restore.
 */
const RESUMED_WITHIN_MS = 3_600_000;
/** A new cluster starts in generation 1, which has no record. */
const FIRST_RESTORED_GENERATION = 2;

const resumeSchema = z.object({ request: z.string(), plan: planSchema });

/**
 * Returns a number above every generation in use. It is chosen before the slow work, so that two simultaneous restores
 * pick the same number, and only one can succeed.
 */
export async function nextGeneration(
  restore: RestoreCluster,
  objects: ObjectStore,
  survey: Survey,
  published: KnownRegion | undefined,
): Promise<number> {
  // With `source`, the data comes from another fleet's store, so the age of this store's checkpoints is irrelevant.
  if (published !== undefined && restore.source === undefined) await warnOfOldStore(restore, objects, published);
  const inStore = await highestGenerationInUse(objects, restore.cluster);
  return Math.max(1, inStore, published?.generation ?? 0, survey.generation) + 1;
}

/**
 * The region according to the routers (global index servers), if they know it. They reject updates from any lower
 * generation, and an emptied object store no longer shows how high the number was.
 */
export async function publishedRegion({ fleet, cluster, say }: RestoreCluster): Promise<KnownRegion | undefined> {
  if (cluster === GLOBAL_CLUSTER || fleet.global.length === 0) return undefined;
  try {
    return (await regionsAt(await findRouter(fleet))).find(({ region }) => region === cluster);
  } catch (thrown) {
    say(`the global tier does not answer, so only the object store knows earlier generations: ${messageOf(thrown)}`);
    return undefined;
  }
}

/**
 * Warns if the store has no checkpoint from shortly before the region's last heartbeat. Somebody may have pointed the
 * agents at another store, so that `latest` in this store is stale. This is not an error, because a region may take
 * checkpoints only on request.
 */
async function warnOfOldStore(
  { cluster, from, say }: RestoreCluster,
  objects: ObjectStore,
  { generation, heartbeatMs }: KnownRegion,
): Promise<void> {
  if (from !== "latest") return;
  const recentSinceMs = Math.max(0, Math.floor(heartbeatMs - CHECKPOINTED_WITHIN_MS));
  const recentCheckpoints = await listCheckpoints(objects, cluster, { generation, takenAtMs: recentSinceMs }, 1);
  if (recentCheckpoints.length > 0) return;
  say(
    `the routers heard ${cluster} at ${new Date(heartbeatMs).toISOString()}, but ${objects.url} has no checkpoint of its last ${CHECKPOINTED_WITHIN_MS / 60_000} minutes. If its agents used another store, restore again with --store`,
  );
}

/** Commits the restore. Throws `checkpoint-conflict` if another operator was first. */
export async function openNextGeneration(
  restore: RestoreCluster,
  objects: ObjectStore,
  initialCheckpoint: Manifest,
  plan: RestorePlan,
  copied?: GenerationRecord["copied"],
): Promise<void> {
  const { cluster, reason, asked: requester } = restore;
  const atMs = Math.floor(await objects.now());
  await openGeneration(objects, cluster, {
    generation: plan.generation,
    parent: plan.generation - 1,
    reason: requester?.reason ?? reason,
    manifestId: initialCheckpoint.id,
    ...(keepsLeasedRows(restore) && { keepLeased: true }),
    ...(plan.leased?.keptFrom && { keepLeasedFrom: plan.leased.keptFrom }),
    // All writes of the new generation must have timestamps above this floor.
    floor: String(timestampFloorOf(initialCheckpoint, atMs)),
    atMs,
    ...(plan.switching && { running: plan.switching.nodes, inTurns: plan.switching.inTurns }),
    by: requester === undefined ? "patina" : [requester.by, requester.user].filter(Boolean).join(" as "),
    ...(copied && { copied }),
    // `refused` lists the checkpoints that the restore did not trust, such as those of a revoked host.
    ...(plan.refused === undefined ? {} : { refused: plan.refused }),
    resume: JSON.stringify({ request: requestIdentity(restore), plan: withoutFaults(plan) }),
  });
}

/** The record must stay small, and the agents' faults would be outdated by the time that a run is resumed. */
function withoutFaults(plan: RestorePlan): RestorePlan {
  return { ...plan, switching: plan.switching && { ...plan.switching, unable: undefined, unchecked: undefined } };
}

export interface InterruptedRun {
  readonly plan: RestorePlan;
  /** The newest restore, if another has been committed since. */
  readonly overtakenBy: GenerationRecord | undefined;
}

/**
 * Returns the last run of the same request, if it is unfinished. Opening another generation instead would discard
 * everything written since that run, and revert any restore that has followed it.
 */
export async function interruptedRun(
  restore: RestoreCluster,
  objects: ObjectStore,
): Promise<InterruptedRun | undefined> {
  const { cluster } = restore;
  try {
    const newest = await readLatestGenerationRecord(objects, cluster);
    if (newest === undefined) return undefined;
    const sinceMs = (await objects.now()) - RESUMED_WITHIN_MS;
    let opened: GenerationRecord | undefined = newest;
    while (opened !== undefined && opened.atMs >= sinceMs) {
      const { data: run } = resumeSchema.safeParse(JSON.parse(opened.resume ?? "null"));
      if (run !== undefined && isRepeatOf(restore, run.request, opened)) {
        const isFinished = (await objects.head(finishedKey(cluster, opened.generation))) !== undefined;
        return isFinished ? undefined : { plan: run.plan, overtakenBy: opened === newest ? undefined : newest };
      }
      opened = await previousRestore(objects, cluster, opened.generation);
    }
    return undefined;
  } catch (thrown) {
    // A damaged record cannot be resumed, but a new generation will supersede it.
    if (thrown instanceof SyntaxError || isUnreadable(thrown)) return undefined;
    throw thrown;
  }
}

/** Returns the record of the restore just before this generation, unless there was none or it cannot be read. */
export async function previousRestore(
  objects: ObjectStore,
  cluster: string,
  generation: number,
): Promise<GenerationRecord | undefined> {
  if (generation <= FIRST_RESTORED_GENERATION) return undefined;
  return readGeneration(objects, cluster, generation - 1).catch((thrown: unknown) => {
    if (!isUnreadable(thrown)) throw thrown;
    return undefined;
  });
}

export async function markFinished(
  objects: ObjectStore,
  { cluster, generation }: Pick<RestorePlan, "cluster" | "generation">,
): Promise<void> {
  await objects.putIfAbsent(finishedKey(cluster, generation), Buffer.from('{"fmt":1}'));
}

/**
 * The same command line repeats a run, although it reverted leased rows in 0.7.0, and keeps them now. So does a command
 * that spells out the run's effect on leased rows, or leaves it to the default.
 */
function isRepeatOf(restore: RestoreCluster, identity: string, { keepLeased = false }: GenerationRecord): boolean {
  const spellings = keepLeased === keepsLeasedRows(restore) ? [undefined, true, false] : [restore.keepsLeased];
  return spellings.some((keepsLeased) => requestIdentity({ ...restore, keepsLeased }) === identity);
}

/** Identifies a request as the operator has typed it. */
function requestIdentity({ from, source, reason, keepsLeased }: RestoreCluster): string {
  const flags = keepsLeased === undefined ? [] : [keepsLeased ? "keep-leased" : "no-keep-leased"];
  return JSON.stringify([from, source?.url, reason, ...flags]);
}
