/**
 * Converts one field of an imported CSV file to a value for its column. CSV has no types and no NULL, so the special
 * cases below are handled first. All other fields go through `convertToColumnType`, like any value that a user writes.
 *
 *   empty field       NULL if the column allows it; else empty text in a text column, and the default in any other
 *   "" (quoted)       empty text in a text column; elsewhere the same as an empty field
 *   BLOB column       hexadecimal digits, optionally after \x or 0x
 *   untyped column    a number if the field is unquoted and that number prints as exactly the same text; else text
 */
import { AppError, plainNumber, quoted, valueToJson } from "@patina/base";
import { convertToColumnType } from "@patina/database";
import type { ImportColumn } from "./column-names.ts";
import { csvNumber, type NumberStyle } from "./csv-number.ts";
import type { CsvField } from "./csv-records.ts";
import type { ReadFlags } from "./source.ts";

export type CsvStyle = NumberStyle & Pick<ReadFlags, "null">;

/** Common placeholders for a missing value. In a numeric column, they cause an error that suggests `--null`. */
const MISSING = /^(null|none|nan|#?n\/?a|\\N|-)$/i;

/** Returns a JSON value, or undefined to leave the column out. Throws `bad-request` if the field does not fit. */
export function csvValue(column: ImportColumn, { text, isQuoted }: Omit<CsvField, "offset">, style: CsvStyle): unknown {
  const { kind, isNullable } = column;
  const nullOrDefault = isNullable ? null : undefined;
  // `style.null` lists the texts that stand for NULL. In a text column, quotes make such a text an ordinary value.
  const isQuotedText = isQuoted && text !== "" && kind === "text";
  if (!isQuotedText && style.null?.includes(text) === true) return nullOrDefault;
  if (kind === "text") return text === "" && !isQuoted && isNullable ? null : text;
  const field = text.trim();
  if (field === "") return nullOrDefault;
  if (kind === "any") return valueToJson(isQuoted ? text : (plainNumber(text) ?? text));
  if (kind === "blob") {
    const digits = field.replace(/^[\\0]x/, "");
    if (digits.length % 2 === 0 && /^[\da-f]*$/i.test(digits)) return [...Buffer.from(digits, "hex")];
    throw refuse(column, text, "hexadecimal digits, two per byte", "Correct the field, or leave it empty.");
  }
  if (kind !== "integer" && kind !== "real" && kind !== "decimal")
    return valueToJson(convertToColumnType(column, text));
  if (MISSING.test(field)) throw refuse(column, text, "a number", `If it stands for no value, add --null '${field}'.`);
  return valueToJson(convertToColumnType(column, csvNumber(column, text, style)));
}

function refuse({ name }: ImportColumn, text: string, expected: string, hint: string): AppError {
  return new AppError("bad-request", `${name} is ${quoted(text)}, not ${expected}`, { hint, details: { field: name } });
}
