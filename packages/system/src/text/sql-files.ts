/**
 * Reads a schema that is spread over several SQL files, and joins the files into one text. It also maps line numbers in
 * that text back to the files, so that an error points at the right place.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { AppError, textPositionOf } from "@patina/base";
import { decodeText, inFile, readBytes, type TextOptions } from "./text-file.ts";

/** A file can be larger than its text in UTF-8, because of UTF-16, byte order marks and doubled line endings. */
const FILE_BYTES_PER_TEXT_BYTE_MAX = 4;

export interface SqlFiles {
  readonly sql: string;
  /**
   * Rewrites an error about a line of `sql` to name the original file and line. Other errors are returned unchanged.
   */
  readonly locate: (thrown: unknown) => unknown;
}

/**
 * Reads the given files, and the `*.sql` files of each given directory in order of name. Throws like `readTextFile`.
 * Throws `schema-too-large` as soon as the text exceeds `textBytesMax`, without reading the rest.
 */
export function readSqlFiles(paths: readonly string[], options: TextOptions, textBytesMax = Infinity): SqlFiles {
  const fileBytesMax = textBytesMax * FILE_BYTES_PER_TEXT_BYTE_MAX;
  let textBytes = 0;
  const files = paths
    .flatMap((path) => filesAt(path, options))
    .map((path) => {
      const bytes = readBytes(path, options, fileBytesMax + 1);
      if (bytes.length > fileBytesMax) throw tooLarge(path, textBytesMax);
      const text = decodeText(bytes, path, { ...options, comments: "sql" });
      textBytes += Buffer.byteLength(text);
      if (textBytes > textBytesMax) throw tooLarge(path, textBytesMax);
      return { path, text };
    });
  const locate = (thrown: unknown): unknown => {
    if (!(thrown instanceof AppError) || typeof thrown.details["line"] !== "number") return thrown;
    const { code, message, hint, details } = thrown;
    let line = thrown.details["line"];
    for (const { path, text } of files) {
      const lineCount = textPositionOf(text, text.length).line;
      if (line <= lineCount)
        return inFile(path, { code, hint, message: message.replace(/^line \d+: /, ""), details: { ...details, line } });
      line -= lineCount;
    }
    return thrown;
  };
  return { sql: files.map(({ text }) => text).join("\n"), locate };
}

function tooLarge(path: string, textBytesMax: number): AppError {
  return new AppError("schema-too-large", `${path} makes the schema larger than the limit of ${textBytesMax} bytes`, {
    hint: "Keep only the CREATE statements of tables, indexes and views. If this is a database dump, leave out its rows.",
  });
}

function filesAt(path: string, { code }: TextOptions): string[] {
  let names: string[];
  try {
    names = readdirSync(path).filter((name) => /^[^.].*\.sql$/i.test(name));
  } catch {
    return [path]; // The path is either a file, or has a problem that reading it will report.
  }
  if (names.length > 0) return names.sort().map((name) => join(path, name));
  throw new AppError(code, `the directory ${path} has no .sql file`, {
    hint: "Name the schema's files, or their directory.",
  });
}
