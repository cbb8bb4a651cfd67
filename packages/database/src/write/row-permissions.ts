/**
 * Applies two separate rules about who may write a row:
 *
 * - A row that a worker owns can be written by another worker only through a _claim_, which takes the row over.
 * - A token that is restricted to certain apps can write only the rows of those apps.
 *
 * In a `PendingRow`, `rows` gives access to the table, and `values` are the new values, or undefined for a deletion.
 */
import { AppError, matchesApp } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { Owners } from "../owners/ownership.js";
import type { PendingRow } from "../rows/pending-row.js";

/** Returns whether the write is a claim and, if so, which worker gets the row. */
export function claimOf(row: PendingRow, thisWorker: string): "none" | "for-this-worker" | "for-other-worker" {
  if (row.isClaim !== true) return "none";
  // A claim that names no owner, such as a deletion, is for this worker.
  const newOwner = row.rows.ownerOf(row.values) ?? thisWorker;
  return newOwner === thisWorker ? "for-this-worker" : "for-other-worker";
}

/** Claims a row and hands it over to another worker in one write, so that no reader sees it as this worker's. */
export function claimForOther(owners: Owners, db: Database, row: PendingRow): PendingRow {
  // Suppose that iad-1 claims a row for iad-2. `authorize` lets a worker claim only for itself, so it gets a copy of
  // the values with "iad-1" in the owner column.
  const valuesWithThisOwner = row.values?.with(row.rows.table.ownerIndex, owners.self.worker);
  const authorizedClaim = owners.authorize(db, { ...row, values: valuesWithThisOwner });
  // Keep the takeover metadata that `authorize` has added, but store the original values, which name "iad-2".
  return { ...authorizedClaim, values: row.values };
}

/** Enforces a token's restriction to certain apps. Each row must match both before and after the write. */
export function assertAppsAllowed(pending: readonly PendingRow[], patterns: readonly string[]): void {
  for (const { rows, key, values, before, appBefore } of pending) {
    const isAllowedBefore = before === undefined || matchesApp(patterns, appBefore);
    const isAllowedAfter = values === undefined || matchesApp(patterns, rows.appOf(key, values));
    if (isAllowedBefore && isAllowedAfter) continue;
    throw new AppError("right-missing", `a row of ${rows.table.name} does not belong to ${patterns.join(", ")}`, {
      hint: "Nothing was written. Use a token whose --apps include the row's app.",
      details: { right: "write" },
    });
  }
}
