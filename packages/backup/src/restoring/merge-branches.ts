/**
 * Combines diverged backups into one database during a restore. A branch is a full checkpoint with its deltas. There
 * are several if, for example, both sides of a network partition took checkpoints. The caller restores the first
 * branch, and this file restores each other branch into a temporary directory and merges its rows.
 *
 * `guard` keeps the checkpoints of revoked hosts out of the restore.
 */
import type { Branches } from "@patina/checkpoint";
import { copyTokens, mergeImages, mergeOrigins } from "@patina/database";
import { newNodeId } from "@patina/system";
import { type GuardedSearch, tipOf } from "./guarded-search.js";
import { type RestoreAside, restoreAside } from "./restore-aside.js";

/**
 * Merges the other branches into the file that was restored from the first. Throws like `restoreAside` and
 * `guard.confirm`.
 */
export async function mergeBranches(
  databasePath: string,
  branches: Branches,
  restore: Omit<RestoreAside, "chain">,
  guard: GuardedSearch | undefined,
): Promise<void> {
  // Revocations are rows, so the guard learns of them by reading each restored file.
  guard?.learn(databasePath);
  for (const chain of branches.slice(1)) {
    await restoreAside({ ...restore, chain }, (branchPath) => {
      guard?.learn(branchPath);
      mergeImages(databasePath, branchPath);
    });
  }
  guard?.confirm(branches); // Throws if one of these branches has turned out to come from a revoked host.
}

/**
 * Merges the writes that a rejected host has merely relayed. For example, if iad-1 is revoked, its branch may still
 * have the only copy of iad-2's last writes, and of iad-1's revocation. Both are merged, but iad-1's own writes are
 * not. Throws like `restoreAside`.
 */
export async function mergeRelayed(
  databasePath: string,
  guard: GuardedSearch,
  restore: Omit<RestoreAside, "chain">,
): Promise<void> {
  // If other members are running, gossip will deliver their writes. That is better than the rejected branch, in which
  // the rejected host may have overwritten parts of their transactions.
  if (guard.hasMembers) return;
  const rejectedBranches = guard.refused;
  for (const chain of rejectedBranches) {
    const newWriter = { node: newNodeId(), wallMs: Math.floor(await restore.objects.now()) };
    await restoreAside({ ...restore, chain }, (branchPath) => {
      const isTrustedWriter = guard.admitsFrom(tipOf(chain));
      mergeOrigins(databasePath, branchPath, isTrustedWriter);
      // That merge skips even a revocation if iad-1 wrote it. Write those rows of the token table again as `newWriter`.
      copyTokens(databasePath, branchPath, guard.revocations, newWriter);
    });
  }
}
