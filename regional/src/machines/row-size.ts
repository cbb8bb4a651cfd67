/** Estimates a row's size in memory or as JSON, whichever is larger, for the limits on pages and cached rows. */
import { sizeOfValue, type SqlValue } from "@patina/base";

const VALUE_OVERHEAD_BYTES = 16;
/** A blob counts eightfold, because it becomes an array of numbers. */
const BLOB_FACTOR = 8;
/** When estimating sizes, strings up to this length are not checked for characters that JSON has to escape. */
const PLAIN_CHARS = 64;

export function estimateRowBytes(values: readonly SqlValue[]): number {
  return values.reduce<number>((sum, value) => sum + VALUE_OVERHEAD_BYTES + valueBytes(value), 0);
}

function valueBytes(value: SqlValue): number {
  if (typeof value === "string" && value.length > PLAIN_CHARS) return JSON.stringify(value).length;
  return value instanceof Uint8Array ? sizeOfValue(value) * BLOB_FACTOR : sizeOfValue(value);
}
