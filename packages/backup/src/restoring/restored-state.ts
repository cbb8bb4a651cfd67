/**
 * Gives an operator's command a temporary database with a cluster's backed-up state, for example as of ten minutes ago.
 * A branch is a full checkpoint and its deltas. The backup has several branches if both sides of a network partition
 * took checkpoints, and all branches are merged. If a checkpoint proves to be damaged, or to come from a revoked host,
 * the restore starts again without that checkpoint.
 */
import { authoritiesOf, type Branches, type Damaged, ChainSearch } from "@patina/checkpoint";
import type { RevokedHost } from "./admission.js";
import { TrustedChainSearch } from "./guarded-search.js";
import { mergeBranches, rescueTrustedWrites } from "./merge-branches.js";
import { type TemporaryRestoreOptions, withTemporaryRestore } from "./restore-aside.js";

export interface RestoreState extends Omit<TemporaryRestoreOptions, "chain"> {
  readonly cluster: string;
  /** What to restore: `latest` for everything, a time for everything up to then, or the id of one checkpoint. */
  readonly which: string;
  /** Called, before `use`, for each damaged checkpoint whose writes are lost. */
  readonly onDamaged?: (damaged: Damaged) => void;
  /** Revocations that the checkpoints may lack. */
  readonly revoked?: readonly RevokedHost[];
  /** Checkpoints with timestamps after this time are refused. */
  readonly stampsUntilMs?: number;
  readonly say?: (message: string) => void;
}

export interface RestoredState {
  /** A temporary file, which the caller may change. */
  readonly database: string;
  readonly branches: Branches;
  /** The checkpoints that could not be restored, and whose writes are therefore missing from `database`. */
  readonly damaged: readonly Damaged[];
  /** The id of the last checkpoint of each branch that was refused as untrusted. */
  readonly refused: readonly string[];
}

/**
 * Calls `use` with the most complete state that can be restored, and returns the result of `use`. Throws
 * `checkpoint-damaged` if nothing can be restored.
 */
export async function withRestoredState<T>(
  restore: RestoreState,
  use: (state: RestoredState) => T | Promise<T>,
): Promise<T> {
  // `search` finds checkpoints, and tracks damage. `trustedSearch` wraps `search`, and refuses untrusted checkpoints.
  const search = await ChainSearch.from(restore.objects, restore.cluster, restore.which);
  const trustedSearch = await refusingUntrusted(search, restore);
  // Each attempt restores the best checkpoints that have not been ruled out yet.
  for (let branches = await trustedSearch.next(); branches !== undefined; branches = await trustedSearch.next()) {
    // The flag lets the `catch` block tell a failed restore from a failure in a later step, such as `use`.
    const attempt = { isRestored: false };
    try {
      // Restore the first branch to a file, which exists only during the callback, and merge the others into it.
      return await withTemporaryRestore({ ...restore, chain: branches[0] }, async (database) => {
        await mergeBranches(database, branches, restore, trustedSearch);
        // A refused branch may have the only copy of trusted members' writes, so merge those writes too.
        await rescueTrustedWrites(database, trustedSearch, restore);
        attempt.isRestored = true;
        const damaged = await search.lossesOf(branches);
        for (const each of damaged) restore.onDamaged?.(each);
        return use({
          database,
          branches,
          damaged,
          refused: trustedSearch.refusedIds,
        });
      });
    } catch (thrown) {
      if (attempt.isRestored) throw thrown;
      trustedSearch.ruleOutOrRethrow(branches, thrown);
    }
  }
  for (const each of search.damaged) restore.onDamaged?.(each);
  throw search.nothingRestorableError;
}

/** Wraps `search` so that, like the members, it refuses revoked hosts, replaced CAs and future timestamps. */
async function refusingUntrusted(search: ChainSearch, restore: RestoreState): Promise<TrustedChainSearch> {
  const { objects, cluster, revoked = [], stampsUntilMs = Infinity, say = () => undefined } = restore;
  const { ended: caReplacementTimes } = await authoritiesOf(objects, cluster);
  // The search refuses timestamps after `nowMs`, so passing `stampsUntilMs` as the present enforces that limit.
  const clock = { nowMs: stampsUntilMs, behindMs: 0 };
  return new TrustedChainSearch(search, { cluster, revoked, ended: caReplacementTimes, clock, say });
}
