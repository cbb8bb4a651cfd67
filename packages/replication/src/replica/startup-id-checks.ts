/**
 * Decides at startup, without asking any peer, whether a database needs a new id (origin). Two copies of a disk must
 * never write under the same id, because they would give different transactions the same numbers.
 */
import { originNode } from "@patina/base";
import type { DatabasePort } from "../ports.js";
import type { RenewReason } from "../protocol.js";
import { latestVersion } from "./held.js";

/**
 * Whether an earlier run took a new id but, according to this disk, never wrote under it. The disk may have been copied
 * just before the first write. Replacing an unused id costs the other members nothing.
 */
export function hasUnusedId(database: DatabasePort): boolean {
  const hasWritten = latestVersion(database, database.origin) !== 0;
  if (hasWritten) return false;
  const earlierIdsOfThisNode = database.held.originsOf(originNode(database.origin));
  return earlierIdsOfThisNode.length > 0;
}

/** `willMembersCheck` says whether writes will wait until the other members confirm that the disk is up to date. */
export function reasonToRenewAtStart(database: DatabasePort, willMembersCheck: boolean): RenewReason | undefined {
  const { hasMoved, storeDoubt: backupVerdict } = database.lineage;
  // A database at another address or in another directory may be a clone, which members would confirm as well.
  if (hasMoved) return "moved";
  // For a member that has never had peers, its backups in the object store are the only evidence.
  const isBehindOwnBackups = backupVerdict === "old-copy";
  if (isBehindOwnBackups) return "old-copy";
  // An unreachable object store matters only if no member is going to check this database either.
  const isStoreUnreachable = backupVerdict === "unconfirmed";
  return isStoreUnreachable && !willMembersCheck ? "unconfirmed" : undefined;
}
