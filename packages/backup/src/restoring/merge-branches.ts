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
 * Merges the acceptable parts of rejected branches. Such a branch may have the only copy of other members' writes, and
 * of its own host's revocation. Throws like `restoreAside`.
 */
export async function mergeRelayed(
  database: string,
  guard: GuardedSearch,
  restore: Omit<RestoreAside, "chain">,
): Promise<void> {
  // Running members are a better source, because the rejected host may have overwritten parts of their transactions.
  if (guard.hasMembers) return;
  for (const chain of guard.refused) {
    const editor = { node: newNodeId(), wallMs: Math.floor(await restore.objects.now()) };
    await restoreAside({ ...restore, chain }, (other) => {
      mergeOrigins(database, other, guard.admitsFrom(tipOf(chain)));
      // Host revocations are rows of the token table.
      copyTokens(database, other, guard.revocations, editor);
    });
  }
}
