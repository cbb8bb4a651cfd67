/**
 * Builds the plan that an operator sees before confirming a restore, or in a dry run. The plan names the checkpoint,
 * says how old it is, and gives the number of rows that each table will have and that will be reverted. The rows are
 * counted in the restored database itself, which has already been built on the workstation (the `InitialDatabase`).
 */
import { PatinaClient } from "@patina/api/client";
import { tipOf } from "@patina/backup";
import { INITIAL_CHECKPOINT_GENERATION, type Chain } from "@patina/checkpoint";
import { API } from "@patina/contract";
import { describeImage, parseSchema, quoteName } from "@patina/database";
import { planEvictions } from "./evictions.js";
import type { InitialDatabase } from "./opening.js";
import type { RestoreCluster, RestorePlan } from "./request.js";
import type { RunningAgent } from "./running-agents.js";
import { compareSchemas } from "./schema-files.js";
import { planSwitching } from "./switching.js";
import { countTokens } from "./tokens.js";

const COUNTED_WITHIN_MS = 120_000;
/**
 * How many agents are asked to count. One is not enough, because agents on different sides of a network partition have
 * different rows.
 */
const COUNTING_MAX = 4;

export async function planOf(
  restore: RestoreCluster,
  { database, branches, damaged, refused, parent, atMs, ownTables }: InitialDatabase,
  running: readonly RunningAgent[],
  generation: number,
): Promise<RestorePlan> {
  const { digest, tables, schema } = describeImage(database);
  const schemaEffects = await compareSchemas(database, schema.sql, running);
  // A branch is a chain of checkpoints that ends in its tip. A network partition can leave several, which are merged.
  // If the global index is rebuilt from the regions instead of a backup, there is no branch, and `checkpoint` is null.
  const [checkpoint = null, ...merged] = branches.map((chain) => tipOf(chain).id);
  const takenAtMs = checkpoint === null ? atMs : Math.max(...branches.map(dataTakenAtMs));
  // Branches can share their older checkpoints, which must be counted only once.
  const manifests = [...new Map(branches.flat().map((manifest) => [manifest.id, manifest])).values()];
  const chunks = manifests.flatMap(({ content }) => content.chunks);
  const rows = Object.fromEntries(Object.entries(tables).map(([table, { rows: count }]) => [table, count ?? 0]));
  return {
    cluster: restore.cluster,
    generation,
    checkpoint,
    merged,
    damaged: [...damaged],
    ...(refused.length === 0 ? {} : { refused: [...refused] }),
    takenAt: checkpoint === null ? null : new Date(takenAtMs).toISOString(),
    lostSeconds: Math.max(0, Math.round((atMs - takenAtMs) / 1000)),
    checkpoints: manifests.length,
    bytes: chunks.reduce((sum, { bytes }) => sum + bytes, 0),
    storedBytes: chunks.reduce((sum, { stored }) => sum + stored, 0),
    digest,
    rows,
    tokens: countTokens(database),
    // Agents compare their rows with `parent`, the checkpoint in the fleet's own store that the restore builds on.
    changed: parent === undefined ? {} : await changedRows(running, parent.id, rows),
    running: running.map(({ api }) => api),
    ...schemaEffects,
    ...(await planSwitching(restore, running)),
    ...(await planEvictions(restore, running)),
    ...(ownTables === undefined ? {} : { ownTables }),
  };
}

/**
 * Returns the time at which a chain's rows were current. An earlier restore may have added an "initial" checkpoint to
 * the chain. That checkpoint is skipped, because it has a new date but the old rows.
 */
function dataTakenAtMs(chain: Chain): number {
  const lastRegular = chain.findLast((it) => it.generation !== INITIAL_CHECKPOINT_GENERATION);
  return (lastRegular ?? tipOf(chain)).takenAtMs;
}

/**
 * Estimates how many rows of each table the restore will revert. It takes the largest of these lower bounds:
 * - The rows that an agent has changed since the checkpoint. Asking also proves that the agent can read the checkpoint,
 *   before it gives up its data.
 * - The difference in size. If an agent has 70 rows and the checkpoint 100, at least 30 change, even if the agent never
 *   had those rows or no longer remembers deleting them.
 */
async function changedRows(
  running: readonly RunningAgent[],
  checkpoint: string,
  restored: Record<string, number>,
): Promise<Record<string, number>> {
  const changed: Record<string, number> = {};
  const raiseEstimate = (table: string, rows: number): void => {
    if (rows > (changed[table] ?? 0)) changed[table] = rows;
  };
  const countAtAgent = async ({ api }: RunningAgent): Promise<void> => {
    const client = new PatinaClient(api, { timeoutMs: COUNTED_WITHIN_MS });
    const { rows } = await client.call(API.countBeyondCheckpoint, { path: { id: checkpoint } });
    for (const [table, beyond] of Object.entries(rows)) raiseEstimate(table, beyond);
    for (const { name } of parseSchema((await client.call(API.getSchema)).sql).tables) {
      // Ignore a failure, because an agent that is too busy for queries must not prevent a restore.
      const currentCount = await client.query(`SELECT count(*) FROM ${quoteName(name)}`).catch(() => undefined);
      if (currentCount === undefined) continue;
      const rowsNow = Number(currentCount.rows[0]?.[0]);
      const rowsAfterRestore = restored[name] ?? 0;
      raiseEstimate(name, Math.abs(rowsNow - rowsAfterRestore));
    }
  };
  const [first, ...others] = running.slice(0, COUNTING_MAX).map(countAtAgent);
  // The first agent must succeed, while the others only improve the estimate.
  await Promise.all([first, Promise.allSettled(others)]);
  return changed;
}
