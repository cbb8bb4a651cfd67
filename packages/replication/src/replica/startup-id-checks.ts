/**
 * Decides at startup, without asking any peer, whether a database needs a new id (origin). Two copies of a disk must
 * never write under the same id, because they would give different transactions the same numbers.
 */
import { originNode } from "@patina/base";
import type { DatabasePort } from "../ports.js";
import type { RenewReason } from "../protocol.js";
import { latestVersion } from "./held.js";

/**
 * Whether an earlier run switched to a new id, but this disk shows no write under that id. Such an id must be replaced:
 * the disk may be a copy from just before the first write, so the id may have been used after all.
 */
export function hasUnusedId(database: DatabasePort): boolean {
  const hasWritten = latestVersion(database, database.origin) !== 0;
  if (hasWritten) return false;
  // A brand-new database has no writes either, and may keep its id. Only a database that has switched has earlier ids.
  const earlierIdsOfThisNode = database.held.originsOf(originNode(database.origin));
  return earlierIdsOfThisNode.length > 0;
}

/**
 * Returns why the database needs a new id, or undefined if it can keep its id. `willMembersCheck` says whether writes
 * will wait until the other members confirm that the disk is up to date.
 */
export function reasonToRenewAtStart(database: DatabasePort, willMembersCheck: boolean): RenewReason | undefined {
  const { hasMoved, storeDoubt: backupVerdict } = database.lineage;
  // A database at another address or in another directory may be a clone. The members' check cannot catch that: a fresh
  // clone is just as up to date as its original, so both would pass, and then write under the same id.
  if (hasMoved) return "moved";
  // If the backups have writes that the disk lacks, the disk is an old copy. A lone member has no other evidence.
  const isBehindOwnBackups = backupVerdict === "old-copy";
  if (isBehindOwnBackups) return "old-copy";
  // If the backups are unreachable and no member will check the disk either, nothing can rule out an old copy.
  const isStoreUnreachable = backupVerdict === "unconfirmed";
  return isStoreUnreachable && !willMembersCheck ? "unconfirmed" : undefined;
}
