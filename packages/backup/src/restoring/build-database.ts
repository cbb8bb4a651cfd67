/**
 * Turns downloaded checkpoints (backups) into the database from which a restored agent starts. The restore may have
 * refused some checkpoints as untrusted, such as those of a revoked host. From a refused checkpoint, the writes of
 * trusted hosts are merged into the database, and the other rows are saved to files.
 */
import type { Branches, FetchedDelta, GenerationRecord, ObjectStore } from "@patina/checkpoint";
import { applyAndVerifyChain } from "./adopt-chain.js";
import type { TrustedChainSearch } from "./guarded-search.js";
import { mergeBranches, rescueTrustedWrites } from "./merge-branches.js";
import { salvageRefused } from "./refused-rows.js";
import type { StartOptions } from "./start-options.js";

export interface ChosenCheckpoints extends Pick<StartOptions, "say"> {
  readonly objects: ObjectStore;
  /** A branch is a full checkpoint with its deltas. A network partition can leave one branch for each side. */
  readonly branches: Branches;
  /** The record of an operator's restore, if any. The database gets the record's generation, not the checkpoint's. */
  readonly opened?: GenerationRecord;
  /** This agent's search for trusted branches, which remembers the checkpoints that it has refused. */
  readonly guard?: TrustedChainSearch;
  /**
   * If that search has found no trusted branch, the agent falls back on the checkpoint that the operator chose. There
   * is then no `guard`, and this field has the ids that the search refused.
   */
  readonly refused?: readonly string[];
}

/** Builds the database in the file `image`, which initially holds the first branch's full checkpoint. */
export async function buildDatabase(
  chosen: ChosenCheckpoints,
  image: string,
  deltas: readonly FetchedDelta[],
): Promise<void> {
  const { objects, branches, opened: operatorRestore, guard: search, say } = chosen;
  // 1. Apply the first branch's deltas to its full checkpoint, and verify the result.
  applyAndVerifyChain(image, branches[0], deltas, operatorRestore);
  // 2. Restore the other branches to temporary files, and merge them.
  const temporaryRestore = { objects, prefix: `${image}.branch-` };
  await mergeBranches(image, branches, temporaryRestore, search);
  // 3. Merge trusted hosts' writes from the refused checkpoints. For example, a checkpoint of the revoked host iad-1
  //    may have the only copy of iad-2's last writes.
  if (search !== undefined) await rescueTrustedWrites(image, search, temporaryRestore);
  // 4. Save the remaining rows of all refused checkpoints to files beside the database. The operator's restore command
  //    has made its own search, and may have refused other checkpoints than this agent.
  const refusedByThisAgent = chosen.refused ?? search?.refusedIds ?? [];
  const refusedByRestoreCommand = operatorRestore?.refused ?? [];
  await salvageRefused(objects, image, [...refusedByThisAgent, ...refusedByRestoreCommand], say);
}
