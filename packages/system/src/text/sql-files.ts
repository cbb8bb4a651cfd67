/**
 * Reads a schema that is spread over several SQL files, and joins the files into one text. It also maps line numbers in
 * that text back to the files, so that an error points at the right place.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { AppError, textPositionOf } from "@patina/base";
import { inFile, readTextFile, type TextOptions } from "./text-file.js";

export interface SqlFiles {
  readonly sql: string;
  /**
   * Rewrites an error about a line of `sql` to name the original file and line. Other errors are returned unchanged.
   */
  readonly locate: (thrown: unknown) => unknown;
}

/**
 * Reads the given files, and the `*.sql` files of each given directory in order of name. Throws like `readTextFile`.
 */
export function readSqlFiles(paths: readonly string[], options: TextOptions): SqlFiles {
  const files = paths
    .flatMap((path) => filesAt(path, options))
    .map((path) => ({ path, text: readTextFile(path, { ...options, comments: "sql" }) }));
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
