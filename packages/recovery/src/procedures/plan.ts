/** Describes the state that a restore gives a cluster. The rows are counted in the restored database itself. */
import { PatinaClient } from "@patina/api/client";
import { OPENING } from "@patina/checkpoint";
import { describeImage } from "@patina/store";
import { tipOf } from "../restoring/restore-aside.js";
import type { AskedAgent } from "./agents.js";
import type { Opening } from "./opening.js";
import type { RestoreCluster, RestorePlan } from "./request.js";

const COUNTED_WITHIN_MS = 120_000;

export async function planOf(
  { cluster }: RestoreCluster,
  { database, branches, damaged, parent, atMs }: Opening,
  running: readonly AskedAgent[],
  generation: number,
): Promise<RestorePlan> {
  const { digest, tables } = describeImage(database);
  const [checkpoint = null, ...merged] = branches.map((chain) => tipOf(chain).id);
  // The rows of an earlier restore's opening are as old as the checkpoint that it builds on.
  const taken = branches.map((chain) => chain.findLast((it) => it.generation !== OPENING) ?? tipOf(chain));
  const takenAtMs = checkpoint === null ? atMs : Math.max(...taken.map((it) => it.takenAtMs));
  const manifests = [...new Map(branches.flat().map((manifest) => [manifest.id, manifest])).values()];
  const chunks = manifests.flatMap(({ content }) => content.chunks);
  return {
    cluster,
    generation,
    checkpoint,
    merged,
    damaged: [...damaged],
    takenAt: checkpoint === null ? null : new Date(takenAtMs).toISOString(),
    lostSeconds: Math.max(0, Math.round((atMs - takenAtMs) / 1000)),
    checkpoints: manifests.length,
    bytes: chunks.reduce((sum, { bytes }) => sum + bytes, 0),
    storedBytes: chunks.reduce((sum, { stored }) => sum + stored, 0),
    digest,
    rows: Object.fromEntries(Object.entries(tables).map(([table, { rows }]) => [table, rows ?? 0])),
    changed: parent === undefined || running[0] === undefined ? {} : await rowsBeyond(running[0], parent.id),
    running: running.map(({ api }) => api),
  };
}

/** This also shows that the agent can read the checkpoint, before it is told to give up its data. */
async function rowsBeyond({ api }: AskedAgent, checkpoint: string): Promise<Record<string, number>> {
  const client = new PatinaClient(api, { timeoutMs: COUNTED_WITHIN_MS });
  return (await client.request<{ rows: Record<string, number> }>(`/v1/checkpoints/${checkpoint}/beyond`)).rows;
}
