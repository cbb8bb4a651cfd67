/**
 * Predicts whether SQLite will convert a value when it stores it, for example the text '5' in an INTEGER column. This
 * depends on the column's affinity (https://sqlite.org/datatype3.html, §3). A row's hash must cover the values as they
 * are stored. A value that needs no conversion can be compared and hashed directly, while any other must first be
 * written and read back.
 */
import type { SqlValue } from "@patina/base";

export type Affinity = "integer" | "text" | "blob" | "real" | "numeric";

/** Derives the affinity from a declared type by SQLite's rules. `ANY` has a special meaning only in STRICT tables. */
export function affinityOf(type: string, isStrict: boolean): Affinity {
  const upper = type.toUpperCase();
  if (upper.includes("INT")) return "integer";
  if (/CHAR|CLOB|TEXT/.test(upper)) return "text";
  if (upper === "" || (upper === "ANY" && isStrict) || upper.includes("BLOB")) return "blob";
  return /REAL|FLOA|DOUB/.test(upper) ? "real" : "numeric";
}

/** Whether a column of this affinity stores the value unchanged. False means "perhaps not": write and read it back. */
export function isStoredAsIs(value: SqlValue, affinity: Affinity): boolean {
  // Affinity never affects nulls or blobs, and a column with blob affinity converts no types.
  if (value === null || value instanceof Uint8Array || affinity === "blob") return !isNaNOrNegativeZero(value);
  switch (affinity) {
    case "text":
      return typeof value === "string";
    case "integer":
    case "numeric":
      return typeof value === "bigint";
    case "real":
      return typeof value === "number" && !isNaNOrNegativeZero(value);
  }
}

/** SQLite may store -0.0 as 0.0, and stores NaN as null. */
function isNaNOrNegativeZero(value: SqlValue): boolean {
  return typeof value === "number" && (Object.is(value, -0) || Number.isNaN(value));
}

/** Compares both value and type. The integer 1 differs from the real 1.0, and blobs are compared by content. */
export function isSameValue(a: SqlValue, b: SqlValue): boolean {
  if (a instanceof Uint8Array) return b instanceof Uint8Array && Buffer.compare(a, b) === 0;
  return Object.is(a, b);
}
