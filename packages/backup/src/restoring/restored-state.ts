/**
 * Gives an operator's command a temporary database with a cluster's backed-up state, for example as of ten minutes ago.
 * It restores the newest checkpoints of each branch, and merges them. (The backup has several branches if both sides of
 * a network partition took checkpoints.) If a checkpoint proves to be damaged, or to come from a revoked host, the
 * restore starts again without it.
 */
import { authoritiesOf, type Branches, type Damaged, ChainSearch } from "@patina/checkpoint";
import type { RevokedHost } from "./admission.js";
import { GuardedSearch } from "./guarded-search.js";
import { mergeBranches, mergeRelayed } from "./merge-branches.js";
import { type RestoreAside, restoreAside } from "./restore-aside.js";

export interface RestoreState extends Omit<RestoreAside, "chain"> {
  readonly cluster: string;
  /** `latest` or a time, for everything that the store has up to then. An id selects only that checkpoint. */
  readonly which: string;
  /** Called, before `use`, for each damaged checkpoint whose writes are lost. */
  readonly onDamaged?: (damaged: Damaged) => void;
  /** Revocations that the checkpoints may lack. */
  readonly revoked?: readonly RevokedHost[];
  /** Checkpoints with timestamps after this time are rejected. */
  readonly stampsUntilMs?: number;
  readonly say?: (message: string) => void;
}

export interface RestoredState {
  /** A temporary file, which the caller may change. */
  readonly database: string;
  readonly branches: Branches;
  /** Checkpoints that were left out, because they cannot be restored, and whose writes are missing. */
  readonly damaged: readonly Damaged[];
  /** The last checkpoints of branches that were left out, because members would refuse their rows. */
  readonly refused: readonly string[];
}

/**
 * Calls `use` with the most complete state that can be restored, and returns its result. Throws `checkpoint-damaged` if
 * there is none.
 */
export async function withRestoredState<T>(
  restore: RestoreState,
  use: (state: RestoredState) => T | Promise<T>,
): Promise<T> {
  // `search` finds checkpoints, and tracks the damaged ones. `guard` filters out the untrustworthy ones.
  const search = await ChainSearch.from(restore.objects, restore.cluster, restore.which);
  const guard = await rejectingUntrusted(search, restore);
  // Each pass tries the best checkpoints that are left, and returns if they can be restored.
  for (let branches = await guard.next(); branches !== undefined; branches = await guard.next()) {
    const attempt = { isRestored: false };
    try {
      // Restore the first branch to a file, which exists only during the callback, and merge the others into it.
      return await restoreAside({ ...restore, chain: branches[0] }, async (database) => {
        await mergeBranches(database, branches, restore, guard);
        // A rejected branch may have the only copy of other members' writes, so its acceptable parts are merged too.
        await mergeRelayed(database, guard, restore);
        attempt.isRestored = true;
        const damaged = await search.lossesOf(branches);
        for (const each of damaged) restore.onDamaged?.(each);
        return use({
          database,
          branches,
          damaged,
          refused: guard.refusedIds,
        });
      });
    } catch (thrown) {
      if (attempt.isRestored) throw thrown; // A later step such as `use` has failed, so no checkpoint is to blame.
      guard.reject(branches, thrown); // The next attempt avoids the bad checkpoint. Unexpected errors are rethrown.
    }
  }
  for (const each of search.damaged) restore.onDamaged?.(each);
  // `exhausted` is the error that explains why no checkpoint could be restored.
  throw search.exhausted;
}

/** Like the members, the search rejects checkpoints from a revoked host or a replaced CA, or with future timestamps. */
async function rejectingUntrusted(search: ChainSearch, restore: RestoreState): Promise<GuardedSearch> {
  const { objects, cluster, revoked = [], stampsUntilMs = Infinity, say = () => undefined } = restore;
  const { ended: caReplacementTimes } = await authoritiesOf(objects, cluster);
  // With this clock, every timestamp after the caller's limit counts as being in the future.
  const clock = { nowMs: stampsUntilMs, behindMs: 0 };
  return new GuardedSearch(search, { cluster, revoked, ended: caReplacementTimes, clock, say });
}
