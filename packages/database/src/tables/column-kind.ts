/**
 * Works out what the author of a schema meant by a column's declared type, and warns if SQLite will behave differently.
 * SQLite only looks for a few substrings in a type's name, so it treats STRING, UUID and JSON as numeric, and POINT as
 * an integer. The resulting kind decides how users' values for the column are validated.
 */
import type { Column } from "./column-schema.ts";

/**
 * `time` holds dates as text or as numbers. `json` and `other` hold text, which SQLite turns into a number if it looks
 * like one.
 */
export type ColumnKind =
  | "text"
  | "integer"
  | "boolean"
  | "real"
  | "decimal"
  | "time"
  | "json"
  | "other"
  | "blob"
  | "any";

export function kindOf({ type, affinity }: Pick<Column, "type" | "affinity">): ColumnKind {
  if (affinity === "text") return "text";
  // A column without a declared type also has blob affinity.
  if (affinity === "blob") return type.includes("BLOB") ? "blob" : "any";
  if (/\[|ARRAY|^JSON/.test(type)) return "json";
  if (affinity === "real") return "real";
  if (/^(DEC|NUMERIC|NUMBER|(SMALL)?MONEY|FLOATING)/.test(type)) return "decimal";
  // These names can contain "INT", as INT4RANGE does, and must be caught before the test for integers.
  if (/POINT|INTERVAL|PRINT|RANGE/.test(type)) return "other";
  if (affinity === "integer" || /SERIAL|^LONG$/.test(type)) return "integer";
  if (/^(BOOL|BIT$)/.test(type)) return "boolean";
  return /DATE|TIME|YEAR/.test(type) ? "time" : "other";
}

/** Returns a warning for the schema plan, or undefined if the type behaves as its name suggests. */
export function typeWarning(table: string, column: Column): string | undefined {
  // Text copied from a web page can contain no-break spaces, which make SQLite read `n INTEGER` as a single name.
  if (/[^\S ]/.test(column.name + column.type.replace(/[\t\r\n]/g, ""))) {
    return `${table}.${column.name}: a no-break or other special space joins two words; write a plain space`;
  }
  const difference = differenceOf(column);
  return difference && `${table}.${column.name}: ${column.type} ${difference}`;
}

/** Says how SQLite's treatment of the column's type differs from what its name suggests, if it does. */
function differenceOf(column: Column): string | undefined {
  const kind = kindOf(column);
  if (column.type.includes("SERIAL"))
    return "generates no values in SQLite; write INTEGER, and give each row its value";
  if (/UNSIGNED|^UINT/.test(column.type))
    return "is signed in SQLite, and ends at 2^63 - 1; write TEXT for larger values";
  if (/BYTEA|BINARY/.test(column.type) && kind === "other") return "holds numbers in SQLite; write BLOB";
  if (kind === "decimal")
    return "is a floating-point number in SQLite, exact to 15 digits; for exact sums write INTEGER, and count the smallest unit";
  if (kind === "time")
    return "is not a separate type in SQLite, which compares dates as they are written; write TEXT for ISO 8601, or INTEGER for Unix time";
  return kind === "json" || kind === "other"
    ? "holds numbers in SQLite, so text such as 007 or 5e12 cannot be stored; write TEXT"
    : undefined;
}
