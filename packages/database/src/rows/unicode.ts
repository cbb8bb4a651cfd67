/**
 * Refuses text that is not Unicode: lone surrogates from JSON, and bytes that SQL stored as text. SQLite keeps such
 * bytes, but JavaScript reads them back as U+FFFD, so the stored row and the sent row would differ.
 */
import { AppError, must, type SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { Table } from "../tables/layout.js";
import { quoteName } from "../sql/tokens.js";

const REPLACEMENT = "\ufffd";

/** A key's text must not hold U+FFFD itself either, since a key is read back before its row can be checked. */
export function assertKeyText(key: readonly SqlValue[]): void {
  for (const value of key) {
    if (typeof value !== "string" || (value.isWellFormed() && !value.includes(REPLACEMENT))) continue;
    throw notUnicode("a key's text");
  }
}

/** Refuses a caller's value. `what` names the value in the error message. */
export function assertUnicode(value: SqlValue, what: string): void {
  if (typeof value === "string" && !value.isWellFormed()) throw notUnicode(what);
}

/** Refuses text that SQL left in a row. U+FFFD may be the real character, or stand for invalid bytes. */
export function assertStoredText(
  db: Database,
  table: Table,
  key: readonly SqlValue[],
  values: readonly SqlValue[],
): void {
  table.values.forEach(({ name, column }, i) => {
    const value = values[i];
    if (typeof value !== "string" || !value.includes(REPLACEMENT)) return; // Nearly always, so the bytes are hardly ever read.
    const where = table.key.map((part) => `${quoteName(part)} = ?`).join(" AND ");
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
