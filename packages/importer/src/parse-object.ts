/** Parses one JSON object of an imported file. Numbers stay exact, and an error names its line and column. */
import { isUtf8 } from "node:buffer";
import { parseExactly } from "@patina/api";
import { AppError, type TextPosition, textPositionOf } from "@patina/base";
import { JSON_HINT, jsonMistake } from "@patina/system";
import type { Fields } from "./known-tools.ts";
import { errorAtPosition, ENCODING_HINT } from "./source.ts";

/** This decoder strips a byte order mark, which can appear at the start of any line in concatenated files. */
const utf8 = new TextDecoder();

/**
 * Parses an object that begins at the position `start` in the file. Returns undefined for a blank line, or for the
 * Ctrl-Z with which old Windows programs end a file.
 */
export function parseObject(bytes: Uint8Array, start: TextPosition): Fields | undefined {
  const text = utf8.decode(bytes);
  const refuse = ({ line, column }: TextPosition, what: string, hint: string): AppError => {
    // Positions count from 1 within the object. Only its first line is shifted by the column at which it starts.
    const place = { line: start.line + line - 1, column: line === 1 ? start.column + column - 1 : column };
    return errorAtPosition(place, new AppError("bad-request", what, { hint }));
  };
  if (!isUtf8(bytes))
    throw refuse(textPositionOf(text, text.indexOf("\uFFFD")), "the text is not UTF-8", ENCODING_HINT);
  if (text.trim() === "" || text === "\u001a") return undefined;
  if (!text.trimStart().startsWith("{")) {
    throw refuse(
      textPositionOf(text, text.search(/\S/)),
      "it is not a JSON object",
      "Write one object per line, or name another --format.",
    );
  }
  // JSON.parse reports no line or column, and silently keeps only the last value of a duplicate name.
  const mistake = jsonMistake(text.trimEnd());
  if (mistake !== undefined) throw refuse(mistake, `it is not JSON: ${mistake.reason}`, JSON_HINT);
  return parseExactly(text.trimEnd()) as Fields;
}
