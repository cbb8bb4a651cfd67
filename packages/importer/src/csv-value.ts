/**
 * Converts a CSV field to a value of its column. The column's rule (`columnValue`) decides, after what only CSV has:
 *
 *   empty             NULL if the column may be null; else empty text in a text column, and the default in any other
 *   "" (quoted)       empty text in a text column, as empty elsewhere
 *   blob              hexadecimal digits, also after \x or 0x
 *   without a type    a number if it is printed exactly so, else text
 */
import { AppError, plainNumber, quoted, valueToJson } from "@patina/base";
import { columnValue } from "@patina/database";
import type { ImportColumn } from "./column-names.js";
import { csvNumber, type NumberStyle } from "./csv-number.js";
import type { CsvField } from "./csv-records.js";
import type { ReadFlags } from "./source.js";

export type CsvStyle = NumberStyle & Pick<ReadFlags, "null">;

/** What programs write for a missing value. */
const MISSING = /^(null|none|nan|#?n\/?a|\\N|-)$/i;

/** Returns a JSON value, or undefined to leave the column out. Throws `bad-request` if the field does not fit the column. */
export function csvValue(column: ImportColumn, { text, isQuoted }: Omit<CsvField, "offset">, style: CsvStyle): unknown {
  const { kind, isNullable } = column;
  const absent = isNullable ? null : undefined;
  if ((!isQuoted || text === "" || kind !== "text") && style.null?.includes(text) === true) return absent;
  if (kind === "text") return text === "" && !isQuoted && isNullable ? null : text;
  const field = text.trim();
  if (field === "") return absent;
  if (kind === "any") return valueToJson(isQuoted ? text : (plainNumber(text) ?? text));
  if (kind === "blob") {
    const digits = field.replace(/^[\\0]x/, "");
    if (digits.length % 2 === 0 && /^[\da-f]*$/i.test(digits)) return [...Buffer.from(digits, "hex")];
    throw refuse(column, text, "hexadecimal digits, two a byte", "Correct the field, or leave it empty.");
  }
  if (kind !== "integer" && kind !== "real" && kind !== "decimal") return valueToJson(columnValue(column, text));
  if (MISSING.test(field)) throw refuse(column, text, "a number", `If it stands for no value, add --null '${field}'.`);
  return valueToJson(columnValue(column, csvNumber(column, text, style)));
}

function refuse({ name }: ImportColumn, text: string, expected: string, hint: string): AppError {
  return new AppError("bad-request", `${name} is ${quoted(text)}, not ${expected}`, { hint, details: { field: name } });
}
