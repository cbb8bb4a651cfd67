/**
 * Builds the plan that an operator sees before confirming a restore, or in a dry run. The plan names the checkpoint,
 * says how old it is, and gives the number of rows that each table will have and that will be reverted. It is derived
 * from facts that were gathered earlier, without any I/O.
 */
import { tipOf } from "@patina/backup";
import { INITIAL_CHECKPOINT_GENERATION, type Chain } from "@patina/checkpoint";
import type { Comparison } from "./comparison.ts";
import type { InitialDatabase } from "./opening.ts";
import type { RestoreCluster, RestorePlan } from "./request.ts";
import type { Survey } from "./survey.ts";
import { planSwitching } from "./switching.ts";

export function planOf(
  restore: RestoreCluster,
  survey: Survey,
  { branches, damaged, refused, atMs, ownTables }: InitialDatabase,
  { checks, effects }: Comparison,
  generation: number,
): RestorePlan {
  // A branch is a chain of checkpoints that ends in its tip. A network partition can leave several, which are merged.
  // If the global index is rebuilt from the regions instead of a backup, there is no branch, and `checkpoint` is null.
  const [checkpoint = null, ...merged] = branches.map((chain) => tipOf(chain).id);
  const takenAtMs = checkpoint === null ? atMs : Math.max(...branches.map(dataTakenAtMs));
  // Branches can share their older checkpoints, which must be counted only once.
  const manifests = [...new Map(branches.flat().map((manifest) => [manifest.id, manifest])).values()];
  const chunks = manifests.flatMap(({ content }) => content.chunks);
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
    ...effects,
    running: survey.running.map(({ api }) => api),
    ...planSwitching(restore, survey, checks),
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
