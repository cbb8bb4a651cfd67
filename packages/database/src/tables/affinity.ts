/**
 * Predicts whether SQLite will convert a value when it stores it, for example the text '5' in an INTEGER column. This
 * depends on the column's affinity (https://sqlite.org/datatype3.html, §3). A row's hash must cover the values as they
 * are stored. A value that needs no conversion can be compared and hashed directly, while any other must first be
 * written and read back.
 */
import { must, type SqlValue } from "@patina/base";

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

/**
 * Turns a -0.0 that SQLite has stored in a column of numbers into zero, as SQLite did before 3.55. With its sign, it
 * would be a second encoding of the key 0, and a value that the table of an agent of 0.6.0 cannot hold.
 */
export function withoutNegativeZero(stored: SqlValue, affinity: Affinity): SqlValue {
  if (!Object.is(stored, -0) || affinity === "blob") return stored;
  return affinity === "real" ? 0 : 0n;
}

export function keyWithoutNegativeZeros(
  stored: readonly SqlValue[],
  affinities: readonly Affinity[],
): readonly SqlValue[] {
  return stored.map((value, i) => withoutNegativeZero(value, must(affinities[i], "an affinity")));
}

/** A -0.0 may lose its sign, and SQLite stores NaN as null. */
function isNaNOrNegativeZero(value: SqlValue): boolean {
  return typeof value === "number" && (Object.is(value, -0) || Number.isNaN(value));
}

/** Compares both value and type. The integer 1 differs from the real 1.0, and blobs are compared by content. */
export function isSameValue(a: SqlValue, b: SqlValue): boolean {
  if (a instanceof Uint8Array) return b instanceof Uint8Array && Buffer.compare(a, b) === 0;
  return Object.is(a, b);
}
