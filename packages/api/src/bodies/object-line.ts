/**
 * Parses one line of a bulk load, whose body has one JSON object per line, into the column values of a row. In the
 * error messages, "it" is the line, whose number the caller adds.
 */
import { AppError, messageOf, type SqlValue } from "@patina/base";
import { parse, type ParseError } from "jsonc-parser";
import { parseExactly } from "./exact-json.ts";
import { toSqlValue } from "./statement.ts";

const utf8 = new TextDecoder("utf-8", { fatal: true });

/** Returns undefined for a blank line. Throws `bad-request` with the `column` of the error, counted from 1. */
export function readObjectLine(bytes: Uint8Array): Record<string, SqlValue> | undefined {
  let text: string;
  try {
    text = utf8.decode(bytes);
  } catch (cause) {
    throw new AppError("bad-request", "it is not valid UTF-8", { cause, hint: "Send the text as UTF-8." });
  }
  if (text.trim() === "") return undefined;
  let value: unknown;
  try {
    value = parseExactly(text);
  } catch (cause) {
    throw cause instanceof AppError ? cause : malformed(text, cause);
  }
  // The test for `{` excludes lists, and also very long numbers, which `parseExactly` returns as objects.
  if (typeof value === "object" && value !== null && text.trimStart().startsWith("{")) return toValues(value);
  throw new AppError("bad-request", "it is not a JSON object", {
    hint: "Send one object of column names and values per line, without a list around them.",
    details: { column: text.search(/\S/) + 1 },
  });
}

/** Converts an object's JSON values to SQLite values. */
export function toValues(object: object): Record<string, SqlValue> {
  return Object.fromEntries(Object.entries(object).map(([column, value]) => [column, toSqlValue(value)]));
}

/** JSON.parse reports the position only for some errors, so another parser reads the line again. */
function malformed(text: string, cause: unknown): AppError {
  const errors: ParseError[] = [];
  parse(text, errors, { disallowComments: true });
  return new AppError("bad-request", `it is not JSON: ${messageOf(cause)}`, {
    cause,
    hint: "Send one complete JSON object per line.",
    details: { column: (errors[0]?.offset ?? text.length) + 1 },
  });
}
