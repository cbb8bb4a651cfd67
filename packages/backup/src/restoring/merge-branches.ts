/**
 * Combines diverged backups into one database during a restore. A branch is a full checkpoint with its deltas. There
 * are several if, for example, both sides of a network partition took checkpoints. The caller restores the first
 * branch, and this file restores each other branch into a temporary directory and merges its rows.
 *
 * `guard` is the search that chose the branches. It rejects the checkpoints of revoked hosts. Revocations are rows, so
 * the guard reads each restored database (`learn`), and then throws if it has chosen such a checkpoint (`confirm`).
 */
import type { Branches } from "@patina/checkpoint";
import { copyTokens, mergeImages, mergeOrigins } from "@patina/database";
import { newNodeId } from "@patina/system";
import { type GuardedSearch, tipOf } from "./guarded-search.js";
import { type RestoreAside, restoreAside } from "./restore-aside.js";

/**
 * Merges the other branches into `database`, which was restored from the first. Throws like `restoreAside` and
 * `guard.confirm`.
 */
export async function mergeBranches(
  database: string,
  branches: Branches,
  restore: Omit<RestoreAside, "chain">,
  guard: GuardedSearch | undefined,
): Promise<void> {
  guard?.learn(database);
  for (const chain of branches.slice(1)) {
    await restoreAside({ ...restore, chain }, (other) => {
      guard?.learn(other);
      mergeImages(database, other);
    });
  }
  guard?.confirm(branches);
}

/**
 * Merges the writes that a rejected host has merely relayed. For example, if iad-1 is revoked, its branch may still
 * have the only copy of iad-2's last writes, and of iad-1's revocation. Both are merged, but iad-1's own writes are
 * not. Throws like `restoreAside`.
 */
export async function mergeRelayed(
  database: string,
  guard: GuardedSearch,
  restore: Omit<RestoreAside, "chain">,
): Promise<void> {
  // If other members are running, gossip will deliver their writes. That is better than the rejected branch, in which
  // the rejected host may have overwritten parts of their transactions.
  if (guard.hasMembers) return;
  for (const chain of guard.refused) {
    const revocationWriter = { node: newNodeId(), wallMs: Math.floor(await restore.objects.now()) };
    await restoreAside({ ...restore, chain }, (other) => {
      const isTrustedWriter = guard.admitsFrom(tipOf(chain));
      mergeOrigins(database, other, isTrustedWriter);
      // The filter above leaves out all that the rejected host wrote, even its record of a revocation. Revocations are
      // rows of the token table, so copy those rows separately, as writes of a newly invented node.
      copyTokens(database, other, guard.revocations, revocationWriter);
    });
  }
}
