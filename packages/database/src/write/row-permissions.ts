/**
 * Two rules by which `WriteRunner` authorises a changed row: how a worker takes over a row that another worker owns,
 * and which apps a token may write. A `PendingRow` has the row's new `values`, which a deletion lacks, and its table's
 * accessor, `rows`.
 */
import { AppError, matchesApp } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { Owners } from "../owners/ownership.js";
import type { PendingRow } from "../rows/pending-row.js";

/** A claim is a write that takes a row over from its owner. */
export function claimOf(row: PendingRow, thisWorker: string): "none" | "for-this-worker" | "for-other-worker" {
  if (row.isClaim !== true) return "none";
  // A claim that names no owner, such as a deletion, is for this worker.
  const newOwner = row.rows.ownerOf(row.values) ?? thisWorker;
  return newOwner === thisWorker ? "for-this-worker" : "for-other-worker";
}

/** Claims a row and hands it over to another worker in one write, so that no reader sees it as this worker's. */
export function claimForOther(owners: Owners, db: Database, row: PendingRow): PendingRow {
  // A worker may claim only for itself. If iad-1 claims a row for iad-2, it first puts "iad-1" in the owner column.
  const valuesWithThisOwner = row.values?.with(row.rows.table.ownerIndex, owners.self.worker);
  const authorizedClaim = owners.authorize(db, { ...row, values: valuesWithThisOwner });
  // `authorize` has added the metadata that records a takeover. Keep that, with the original values that name "iad-2".
  return { ...authorizedClaim, values: row.values };
}

/** Enforces a token's restriction to certain apps. Each row must match both before and after the write. */
export function checkApps(pending: readonly PendingRow[], patterns: readonly string[]): void {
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
