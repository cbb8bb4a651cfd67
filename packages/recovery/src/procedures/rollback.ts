/**
 * Resets a running cluster to a checkpoint, or to an empty state. This command opens a new generation. Each member then reads
 * its record, moves its data aside with a file of the rows written since the checkpoint, and restores itself. An absent member
 * does so when it returns; until then, the others ignore it.
 */
import { PatinaClient } from "@patina/api/client";
import { AppError, messageOf } from "@patina/base";
import { type Manifest, type ObjectStore, readManifest, UPLOAD_MS_MAX } from "@patina/checkpoint";
import { agentsOfCluster, findAgent, type Fleet, type FleetAgent } from "@patina/fleet";
import { newestRestorable } from "../restoring/restore-aside.js";
import { checkpointStoreOf, testRestorePrefix } from "./checkpoint-store.js";
import { openNextGeneration, publishedGeneration } from "./generations.js";

export interface Rollback {
  readonly fleet: Fleet;
  /** A region, or `global`. */
  readonly cluster: string;
  /** A checkpoint id, a time, or `latest`; undefined to start empty. */
  readonly to: string | undefined;
  readonly reason: string;
  readonly say: (message: string) => void;
}

export interface RollbackPlan {
  readonly cluster: string;
  readonly checkpoint: string | null;
  readonly takenAt: string | null;
  /** The number of rows by table that the rollback changes, as one member sees it. */
  readonly rows: Readonly<Record<string, number>>;
}

export interface RolledBack extends RollbackPlan {
  readonly generation: number;
  readonly agents: readonly { readonly agent: string; readonly state: "begun anew" | "unreachable" }[];
}

const BEGUN_WITHIN_MS = 300_000;
const POLL_MS = 250;

interface DigestReport {
  readonly cluster: { readonly generation: number };
}

export async function planRollback({ fleet, cluster, to }: Rollback): Promise<RollbackPlan> {
  if (to === undefined) return { cluster, checkpoint: null, takenAt: null, rows: {} };
  const manifest = await readManifest(await checkpointStoreOf(fleet, cluster), cluster, to);
  const client = await findAgent(agentsOfCluster(fleet, cluster), cluster);
  const { rows } = await client.request<{ rows: Record<string, number> }>(`/v1/checkpoints/${manifest.id}/beyond`, {
    timeoutMs: 120_000,
  });
  return { cluster, checkpoint: manifest.id, takenAt: new Date(manifest.takenAtMs).toISOString(), rows };
}

/**
 * Throws `checkpoint-damaged` or `region-unreachable` before anything is changed, and `checkpoint-conflict` if another operator
 * opened the generation first.
 */
export async function rollBack(rollback: Rollback): Promise<RolledBack> {
  const { fleet, cluster, reason, say } = rollback;
  const objects = await checkpointStoreOf(fleet, cluster);
  const plan = await planRollback(rollback);
  // Uses the id of the plan, since `latest` may name another checkpoint by now.
  const { checkpoint } = plan;
  const manifest = checkpoint === null ? undefined : await restorableManifest(objects, cluster, checkpoint);
  const agents = agentsOfCluster(fleet, cluster);
  const before = await (await findAgent(agents, cluster)).request<DigestReport>("/v1/digest");
  const known = [before.cluster.generation, await publishedGeneration(fleet, cluster, say)];
  const opened = await openNextGeneration(objects, { cluster, manifest, known, reason });
  const { generation } = opened;
  say(`generation ${generation} of ${cluster} is open`);
  const reached = await Promise.all(
    agents.map(async (agent) => ({ agent, isReached: await requestGenerationCheck(agent, say) })),
  );
  await Promise.all(reached.flatMap(({ agent, isReached }) => (isReached ? [waitUntilReady(agent, generation)] : [])));
  return {
    ...plan,
    generation,
    agents: reached.map(({ agent, isReached }) => ({
      agent: agent.name,
      state: isReached ? ("begun anew" as const) : ("unreachable" as const),
    })),
  };
}

/**
 * For a region that started anew after it had lost its checkpoints, too: the global tier knows a later generation of it, and refuses what it
 * publishes. This moves its present data to a generation that is accepted. Throws `conflict` errors as `rollBack` does.
 */
export async function readmitRegion({ fleet, region, say }: Readmission): Promise<RolledBack> {
  const client = await findAgent(agentsOfCluster(fleet, region), region);
  const { id } = await client.request<Manifest>("/v1/checkpoints", { method: "POST", timeoutMs: UPLOAD_MS_MAX });
  return rollBack({ fleet, cluster: region, to: id, reason: "started over without checkpoints", say });
}

export interface Readmission {
  readonly fleet: Fleet;
  readonly region: string;
  readonly say: (message: string) => void;
}

/** A test restore first: every member is about to give up its data for this checkpoint. */
async function restorableManifest(objects: ObjectStore, cluster: string, which: string): Promise<Manifest | undefined> {
  return (await newestRestorable({ objects, cluster, which, prefix: testRestorePrefix() })).chain.at(-1);
}

/** Makes the agent look for the new generation at once. An unreachable agent finds it on its own later. */
async function requestGenerationCheck({ name, api }: FleetAgent, say: (message: string) => void): Promise<boolean> {
  try {
    await new PatinaClient(api).request("/v1/generation/check", { method: "POST", timeoutMs: 10_000 });
    return true;
  } catch (thrown) {
    say(`${name} is unreachable; it will find the new generation when it returns: ${messageOf(thrown)}`);
    return false;
  }
}

/** Waits until the agent is ready in the new generation. `patina verify` checks whether the copies are equal. */
async function waitUntilReady({ name, api }: FleetAgent, generation: number): Promise<void> {
  const client = new PatinaClient(api, { timeoutMs: 2000 });
  for (let waitedMs = 0; waitedMs < BEGUN_WITHIN_MS; waitedMs += POLL_MS) {
    const ready = await client.request<{ ready: boolean }>("/readyz", { accept: [503] }).catch(() => undefined);
    const report =
      ready?.ready === true ? await client.request<DigestReport>("/v1/digest").catch(() => undefined) : undefined;
    if (report !== undefined && report.cluster.generation >= generation) return;
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
  throw new AppError("agent-unreachable", `${name} is not ready in generation ${generation}`, {
    hint: "Its log says why. Fix the cause, then start the agent: it resumes on its own.",
  });
}
