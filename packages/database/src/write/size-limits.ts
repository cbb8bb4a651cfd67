/**
 * Enforces the size limits of a local write: the number of rows that it changes, their total bytes, and the bytes of
 * each row. A row's size is that of its encoded key plus its encoded values (`state`).
 */
import { AppError } from "@patina/base";
import type { PendingRow } from "../rows/pending-row.ts";
import type { DatabaseLimits } from "../sqlite/limits.ts";

/**
 * Collects the changed rows, and stops at the first row that exceeds a limit, so that no work is spent on the rest.
 * Throws `transaction-too-large` or `row-too-large`.
 */
export function collectWithinLimits(changed: Iterable<PendingRow>, limits: DatabaseLimits): PendingRow[] {
  const { transactionRowsMax, transactionBytesMax, rowBytesMax } = limits;
  const pending: PendingRow[] = [];
  let bytes = 0;
  for (const row of changed) {
    pending.push(row);
    if (pending.length > transactionRowsMax) throw tooLarge(`changes more than ${transactionRowsMax} rows`);
    bytes += checkedSize(row, rowBytesMax);
    if (bytes > transactionBytesMax) throw tooLarge(`changes more than ${transactionBytesMax} bytes of rows`);
  }
  return pending;
}

/** Throws like `collectWithinLimits`, but takes a complete list of rows, so its errors can state the exact size. */
export function checkLimits(pending: readonly PendingRow[], limits: DatabaseLimits): void {
  const { transactionRowsMax, transactionBytesMax, rowBytesMax } = limits;
  if (pending.length > transactionRowsMax)
    throw tooLarge(`changes ${pending.length} rows; at most ${transactionRowsMax} are allowed`);
  const bytes = pending.reduce((sum, row) => sum + checkedSize(row, rowBytesMax), 0);
  if (bytes > transactionBytesMax)
    throw tooLarge(`changes ${bytes} bytes of rows; at most ${transactionBytesMax} are allowed`);
}

function checkedSize({ rows, keyBytes, state }: PendingRow, rowBytesMax: number): number {
  const bytes = keyBytes.length + (state?.length ?? 0);
  if (bytes <= rowBytesMax) return bytes;
  const message = `a row of ${rows.table.name} has ${bytes} bytes; at most ${rowBytesMax} are allowed`;
  throw new AppError("row-too-large", message, { hint: "Keep large values in object storage and a link here." });
}

function tooLarge(what: string): AppError {
  return new AppError("transaction-too-large", `the transaction ${what}`, {
    hint: "Split it, or stream the objects to /v1/tables/TABLE/rows as application/x-ndjson: that has no limit.",
  });
}
