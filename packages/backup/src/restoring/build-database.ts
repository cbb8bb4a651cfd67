/**
 * Turns downloaded checkpoints into the database from which a restored agent starts. A branch is a full checkpoint with
 * its deltas. There can be several, such as one from each side of a network partition.
 */
import type { Branches, FetchedDelta, GenerationRecord, ObjectStore } from "@patina/checkpoint";
import { adoptChain } from "./adopt-chain.js";
import type { GuardedSearch } from "./guarded-search.js";
import { mergeBranches, mergeRelayed } from "./merge-branches.js";
import { salvageRefused } from "./refused-rows.js";
import type { StartOptions } from "./start-options.js";

export interface ChosenCheckpoints extends Pick<StartOptions, "say"> {
  readonly objects: ObjectStore;
  readonly branches: Branches;
  /** The record of an operator's restore, which starts a new generation. Without it, the checkpoint's own is kept. */
  readonly opened?: GenerationRecord;
  /** The search that chose the branches. It may have refused some checkpoints, such as a revoked host's. */
  readonly guard?: GuardedSearch;
  /** Overrides the ids of the checkpoints that `guard` refused. */
  readonly refused?: readonly string[];
}

/** `image` is the file with the first branch's full checkpoint, which is changed in place. */
export async function buildDatabase(
  chosen: ChosenCheckpoints,
  image: string,
  deltas: readonly FetchedDelta[],
): Promise<void> {
  const { objects, branches, opened, guard, say } = chosen;
  adoptChain(image, branches[0], deltas, opened); // Applies the deltas to the full checkpoint, and verifies the result.
  const temporaryRestore = { objects, prefix: `${image}.branch-` };
  await mergeBranches(image, branches, temporaryRestore, guard);
  // A refused checkpoint may also have other members' writes. Merge those, and save its remaining rows to files.
  if (guard !== undefined) await mergeRelayed(image, guard, temporaryRestore);
  const refusedByThisAgent = chosen.refused ?? guard?.refusedIds ?? [];
  const refusedByRestoreCommand = opened?.refused ?? [];
  await salvageRefused(objects, image, [...refusedByThisAgent, ...refusedByRestoreCommand], say);
}
