/**
 * Rejects local writes with text that is not valid Unicode, such as lone surrogates from JSON, or arbitrary bytes that
 * SQL has cast to text. SQLite would store such bytes, but JavaScript reads them back as the replacement character
 * U+FFFD. The stored row would then differ from the row that is replicated to peers.
 */
import { AppError, must, type SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { Table } from "../tables/layout.ts";
import { quoteName } from "../sql/tokens.ts";
import { keyEquals } from "./key-sql.ts";

const REPLACEMENT = "\ufffd";

/**
 * Rejects invalid text in a key. Even a genuine U+FFFD is rejected, because the key is needed to find the row, so its
 * stored bytes cannot be checked first.
 */
export function assertKeyText(key: readonly SqlValue[]): void {
  for (const value of key) {
    if (typeof value !== "string" || (value.isWellFormed() && !value.includes(REPLACEMENT))) continue;
    throw notUnicode("a key's text");
  }
}

/** Rejects a string with lone surrogates. `what` names the value in the error message. */
export function assertUnicode(value: SqlValue, what: string): void {
  if (typeof value === "string" && !value.isWellFormed()) throw notUnicode(what);
}

/** Rejects invalid text that SQL has stored in a row. Only the stored bytes show whether a U+FFFD is genuine. */
export function assertStoredText(
  db: Database,
  table: Table,
  key: readonly SqlValue[],
  values: readonly SqlValue[],
): void {
  table.values.forEach(({ name, column }, i) => {
    const value = values[i];
    // Almost every value returns here, so the extra query below is rare.
    if (typeof value !== "string" || !value.includes(REPLACEMENT)) return;
    const where = keyEquals(table.key);
    const sql = `SELECT CAST(${quoteName(column)} AS BLOB) FROM ${quoteName(table.rowsTable)} WHERE ${where}`;
    const bytes = must(
      db
        .prepare(sql)
        .pluck()
        .get(...key),
      "a row just read",
    ) as Buffer;
    if (!bytes.equals(Buffer.from(value))) throw notUnicode(`${table.name}.${name}`, name);
  });
}

/** `what` names the value in the message, and `field` its column. */
export function notUnicode(what: string, field?: string): AppError {
  return new AppError("bad-request", `${what} is not valid Unicode`, {
    hint: "Send text as UTF-8, without lone surrogates, and other bytes as a BLOB.",
    ...(field === undefined ? {} : { details: { field } }),
  });
}
