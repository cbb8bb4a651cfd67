/**
 * Implements the PostgreSQL operations that need SQLite's values as they are, whether integer, real, text or blob:
 * casts, arithmetic, JSON access and run-time checks.
 *
 * `functions.ts` registers each entry with SQLite as `patina_NAME`, and compiled PostgreSQL queries call it.
 * For example, `a + b` on integers becomes `patina_integer('+', a, b)`, which fails on overflow as PostgreSQL does.
 */
import type { SqlValue } from "@patina/base";
import { sqlStateError, unsupported } from "../refusals.ts";
import { decimalResult, checkedDivisor, floatResult, integerResult } from "../values/arithmetic.ts";
import { fieldOf } from "../values/calendar.ts";
import { memberOf, memberText, memberValue, scalarIn } from "../values/json.ts";
import { roundDecimal } from "../values/numbers.ts";
import type { SqlType } from "../values/sql-types.ts";
import { arrayOf, cast, fromText, type Value } from "../values/text-forms.ts";
import { sliceBounds, split } from "./text-functions.ts";

/** Stands for an unknown number of decimal places. Passing NULL instead would make the whole result NULL. */
const UNKNOWN_SCALE = -1n;

/** If any argument is NULL, the result is NULL without a call. A `scale` is a number of decimal places. */
export const VALUE_FUNCTIONS: Readonly<Record<string, (...args: Value[]) => SqlValue | boolean>> = {
  cast: (value, type, to, scale) => cast(value, { type: type as SqlType, scale: decodeScale(scale) }, to as SqlType),
  round: (value, digits) => rounded(value, digits, Math.round),
  trunc: (value, digits) => rounded(value, digits, Math.trunc),
  // These three apply an arithmetic operator, and report overflow and division by zero.
  integer: (operator, left, right) => integerResult(String(operator), left, right),
  float: (operator, left, right) => floatResult(String(operator), left, right),
  decimal: (operator, left, right, scale) => decimalResult(String(operator), left, right, decodeScale(scale)),
  // The cast to `numeric(size, scale)`, which allows `size - scale` digits before the point.
  numeric: (value, size, scale) => {
    const result = rounded(value, scale, Math.round);
    if (Math.abs(Number(result)) < 10 ** (Number(size) - Number(scale))) return result;
    throw sqlStateError("22003", "numeric field overflow", "Give the type more digits.");
  },
  divisor: checkedDivisor,
  // Checks the right operand of `<<` or `>>`.
  bits: (count) => {
    if (Number(count) >= 0 && Number(count) < 64) return count;
    throw unsupported(`a shift by ${String(count)} bits`, "Shift by 0 to 63.");
  },
  // Checks the argument of LIMIT or OFFSET.
  rows: (count, clause) => {
    if (Number(count) >= 0) return count;
    throw sqlStateError(
      clause === "LIMIT" ? "2201W" : "2201X",
      `${String(clause)} must not be negative`,
      "Leave it out.",
    );
  },
  // JSON access: `->`, PostgreSQL's `->>` (always text), and SQLite's `->>` (keeps numbers).
  member: (json, key) => memberOf(String(json), jsonKey(key)),
  member_text: (json, key) => memberText(String(json), jsonKey(key)),
  member_value: (json, key) => memberValue(String(json), jsonKey(key)),
  // These three let text be used as a number. The first two turn `true` and `false` into 1 and 0.
  scalar: (text) => scalarIn(String(text)),
  truth_as_digit: (text) => (text === "true" || text === "false" ? scalarIn(text) : text),
  number: (value) => (typeof value === "string" ? fromText(value || "0", "numeric") : value),
  subbytes: (value, start, length = Infinity) => bytesOf(value).subarray(...sliceBounds(Number(start), Number(length))),
  // `extract`, from a time (text) or from an interval (microseconds).
  field: (field, value) => {
    if (typeof value === "string") return fieldOf(String(field).toLowerCase(), value);
    if (String(field).toLowerCase() === "epoch") return Number(value) / 1e6;
    throw unsupported(`the field "${String(field)}" of an interval`, "Divide its epoch, which is in seconds.");
  },
  encode: (value, format) => {
    const bytes = bytesOf(value);
    if (format === "hex") return bytes.toString("hex");
    if (format === "base64") return bytes.toString("base64").replace(/.{76}/g, "$&\n");
    throw unsupported(`the encoding "${String(format)}"`, "Use hex or base64.");
  },
};

/** Functions that are called even if an argument is NULL. */
export const NULL_AWARE_FUNCTIONS: Readonly<Record<string, (...args: SqlValue[]) => SqlValue | boolean>> = {
  greatest: (...values) => sortNonNull(values).at(-1) ?? null,
  least: (...values) => sortNonNull(values)[0] ?? null,
  concat_ws: (separator, ...values) =>
    separator === null ? null : values.filter((it) => it !== null).join(String(separator)),
  string_to_array: (text, separator) => {
    if (text === null) return null;
    if (text === "") return arrayOf([]);
    return arrayOf(separator === null ? Array.from(String(text)) : split(String(text), String(separator)));
  },
  // Returns the value of a scalar subquery that produced `count` rows.
  single: (count, value) => {
    if (Number(count) <= 1) return value;
    throw sqlStateError("21000", "more than one row returned by a subquery used as an expression", "Add LIMIT 1.");
  },
};

function decodeScale(scale: Value): number | undefined {
  return scale === UNKNOWN_SCALE ? undefined : Number(scale);
}

function jsonKey(key: Value): string | number {
  return typeof key === "bigint" ? Number(key) : String(key);
}

function bytesOf(value: Value): Buffer {
  return Buffer.from(value instanceof Uint8Array ? value : String(value));
}

function rounded(value: Value, digits: Value, round: (it: number) => number): Value {
  return typeof value === "bigint" && Number(digits) >= 0 ? value : roundDecimal(Number(value), Number(digits), round);
}

/** Sorts the non-null values: numbers by their value, and everything else by its bytes. */
function sortNonNull(values: readonly SqlValue[]): Value[] {
  const isNumeric = (value: Value): boolean => typeof value === "number" || typeof value === "bigint";
  return values
    .filter((value) => value !== null)
    .toSorted((a, b) =>
      isNumeric(a) && isNumeric(b) ? Number(a > b) - Number(a < b) : Buffer.compare(bytesOf(a), bytesOf(b)),
    );
}
