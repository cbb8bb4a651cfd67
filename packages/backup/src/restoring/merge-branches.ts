/**
 * Combines diverged backups into one database during a restore. A branch is a full checkpoint with its deltas. There
 * are several branches if, for example, both sides of a network partition took checkpoints.
 *
 * `guard` has divided the branches into trusted and refused ones. It refuses a branch if, for example, an operator has
 * revoked the branch's host. The trusted branches are merged whole, and the refused ones only in part.
 */
import type { Branches } from "@patina/checkpoint";
import { copyTokens, mergeImages, mergeOrigins } from "@patina/database";
import { newNodeId } from "@patina/system";
import { type TrustedChainSearch, tipOf } from "./guarded-search.js";
import { type TemporaryRestoreOptions, withTemporaryRestore } from "./restore-aside.js";

/**
 * Merges the trusted branches into `databasePath`, which must already hold the first branch. Throws the errors of
 * `withTemporaryRestore` and `guard.assertStillTrusted`.
 */
export async function mergeBranches(
  databasePath: string,
  branches: Branches,
  restore: Omit<TemporaryRestoreOptions, "chain">,
  guard: TrustedChainSearch | undefined,
): Promise<void> {
  // Revocations are rows, so the guard learns of them by reading each restored file.
  guard?.readRevocationsFrom(databasePath);
  for (const chain of branches.slice(1)) {
    await withTemporaryRestore({ ...restore, chain }, (branchPath) => {
      guard?.readRevocationsFrom(branchPath);
      mergeImages(databasePath, branchPath);
    });
  }
  guard?.assertStillTrusted(branches); // Throws if one of these branches has turned out to come from a revoked host.
}

/**
 * Rescues trusted hosts' writes from the refused branches. For example, iad-1 is revoked, but its branch has the only
 * copy of iad-2's last writes. Throws like `withTemporaryRestore`.
 */
export async function rescueTrustedWrites(
  databasePath: string,
  guard: TrustedChainSearch,
  restore: Omit<TemporaryRestoreOptions, "chain">,
): Promise<void> {
  // If other members are running, gossip will deliver iad-2's writes. Gossip is the better source, because in the
  // refused branch, iad-1 may have overwritten parts of iad-2's transactions.
  if (guard.hasMembers) return;
  const refusedBranches = guard.refused;
  for (const chain of refusedBranches) {
    const newWriter = { node: newNodeId(), wallMs: Math.floor(await restore.objects.now()) };
    await withTemporaryRestore({ ...restore, chain }, (branchPath) => {
      // Merge the rows that iad-2 wrote, but not those that iad-1 wrote. The tip is the branch's latest checkpoint.
      const isTrustedWriter = guard.trustedWritersIn(tipOf(chain));
      mergeOrigins(databasePath, branchPath, isTrustedWriter);
      // The merge has also skipped any revocation that iad-1 wrote, but a revocation must never be lost. Revocations
      // are rows of the token table, so `copyTokens` adds them as new writes, under a fresh node id.
      copyTokens(databasePath, branchPath, guard.revocations, newWriter);
    });
  }
}
