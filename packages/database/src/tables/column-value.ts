/**
 * Converts a user's value to the type of its column, and rejects the value if that would change its meaning. The same
 * conversion applies to imported files, JSON objects and SQL parameters. Without it, SQLite would store "four" in an
 * INTEGER column, and turn the id 5e1234 into infinity.
 */
import {
  AppError,
  exactInteger,
  exactReal,
  isDecimal,
  plainNumber,
  quoted,
  type SqlValue,
  valueToJson,
} from "@patina/base";
import type { ColumnKind } from "./column-kind.ts";

export interface TypedColumn {
  readonly name: string;
  readonly kind: ColumnKind;
}

const USE_TEXT_HINT = "Store it in a TEXT column, which keeps it as it is written.";
const TRUE = /^(true|t|yes|y|on)$/i;
const FALSE = /^(false|f|no|n|off)$/i;

/** Throws `bad-request`, with the column as `field`. */
export function convertToColumnType(column: TypedColumn, value: SqlValue): SqlValue {
  const { kind } = column;
  if (value === null || kind === "any" || kind === "blob") return value;
  if (value instanceof Uint8Array) {
    // JSON has no type for bytes, so a list of small numbers arrives here as bytes. A column of an unrecognised type
    // (`other`), such as UUID, may hold bytes. Elsewhere the user meant a list, so it is turned back into JSON text.
    return kind === "other" ? value : convertToColumnType(column, `[${value.join(",")}]`);
  }
  switch (kind) {
    case "text":
      return String(value);
    case "integer":
      return typeof value === "bigint" ? value : integerOf(column, numeral(column, value));
    case "boolean":
      return booleanOf(column, String(value).trim());
    case "real":
      return typeof value === "number" ? value : realOf(column, numeral(column, value));
    case "decimal":
      return decimalOf(column, numeral(column, value));
    case "time":
      // A time may be a number, or text such as "2027-01-01", which is stored as it is.
      return looksNumeric(value) ? decimalOf(column, numeral(column, value)) : value;
    case "json":
    case "other":
      // In these columns, SQLite turns numeric text into a number. That is harmless for "7", but would change "007".
      if (!looksNumeric(value) || plainNumber(String(value)) !== undefined) return value;
      throw refusal(column, value, "which SQLite would turn into a number in a column of this type", USE_TEXT_HINT);
  }
}

function looksNumeric(value: SqlValue): boolean {
  return typeof value === "string" && isDecimal(value.trim());
}

/** Returns the value as the text of a number, with "1" for true and "0" for false. Throws for "four" and "007". */
function numeral(column: TypedColumn, value: string | number | bigint): string {
  const text = String(value).trim();
  if (/^(true|false)$/i.test(text)) return TRUE.test(text) ? "1" : "0";
  const isInteger = column.kind === "integer";
  if (!isDecimal(text)) {
    const hint = "Write digits, with a point before decimals, and without units or separators of thousands.";
    throw refusal(column, text, isInteger ? "not a whole number" : "not a number", hint);
  }
  if (/^[+-]?0\d/.test(text)) {
    throw refusal(column, text, "whose leading zeros would be lost", "Remove them, or use a TEXT column.");
  }
  return text;
}

function integerOf(column: TypedColumn, text: string): bigint {
  const integer = exactInteger(text);
  if (integer !== undefined) return integer;
  if (Math.abs(Number(text)) >= 2 ** 63) throw refusal(column, text, "which does not fit in 64 bits", USE_TEXT_HINT);
  throw refusal(column, text, "not a whole number", "Round it, or use a REAL column.");
}

function booleanOf(column: TypedColumn, text: string): bigint {
  if (TRUE.test(text)) return 1n;
  if (FALSE.test(text)) return 0n;
  const integer = exactInteger(text);
  if (integer === 0n || integer === 1n) return integer;
  throw refusal(column, text, "neither true nor false", "Write true, t, yes, y, on or 1, or their opposites.");
}

function realOf(column: TypedColumn, text: string): number {
  const real = Number(text);
  // The API's own spelling of infinity is accepted, so that a row which was read can be written back.
  if (exactReal(text) !== undefined || valueToJson(real) === text) return real;
  if (!Number.isFinite(real)) throw refusal(column, text, "which is too large for a number", USE_TEXT_HINT);
  throw refusal(column, text, `which would be rounded to ${real}`, "Round it, or use a TEXT column.");
}

function decimalOf(column: TypedColumn, text: string): bigint | number {
  return exactInteger(text) ?? realOf(column, text);
}

function refusal({ name }: TypedColumn, value: string | number | bigint, why: string, hint: string): AppError {
  return new AppError("bad-request", `${name} is ${quoted(String(value))}, ${why}`, { hint, details: { field: name } });
}
