/**
 * Builds the plan that an operator sees before confirming a restore, or in a dry run. The plan names the checkpoint,
 * says how old it is, and gives the number of rows that each table will have and that will be reverted. The rows are
 * counted in the restored database itself, which has already been built on the workstation (the `InitialDatabase`).
 */
import { tipOf } from "@patina/backup";
import { INITIAL_CHECKPOINT_GENERATION, type Chain } from "@patina/checkpoint";
import { describeImage } from "@patina/database";
import { assertEnoughAgentsCanRestore, checkAgents } from "./agent-checks.ts";
import { changedRows } from "./changed-rows.ts";
import { planEvictions } from "./evictions.ts";
import type { InitialDatabase } from "./opening.ts";
import type { RestoreCluster, RestorePlan } from "./request.ts";
import type { RunningAgent } from "./running-agents.ts";
import { compareSchemas } from "./schema-files.ts";
import { planSwitching } from "./switching.ts";
import { countTokens } from "./tokens.ts";

/** Throws `agents-cannot-restore`. */
export async function planOf(
  restore: RestoreCluster,
  initial: InitialDatabase,
  running: readonly RunningAgent[],
  generation: number,
): Promise<RestorePlan> {
  const { database, branches, damaged, refused, parent, atMs, ownTables } = initial;
  const checks = await checkAgents(initial, running);
  const switching = await planSwitching(restore, checks);
  assertEnoughAgentsCanRestore(restore, switching);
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
    changed: parent === undefined ? {} : await changedRows(restore, checks, parent.id, rows),
    running: running.map(({ api }) => api),
    ...schemaEffects,
    ...switching,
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
