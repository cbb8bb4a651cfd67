/** A schema that is spread over several files. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { AppError, placeOf } from "@patina/base";
import { inFile, readTextFile, type TextOptions } from "./text-file.js";

export interface SqlFiles {
  readonly sql: string;
  /** Turns an error with a line of `sql` into one with the file and the line there. Other errors are returned as they are. */
  readonly locate: (thrown: unknown) => unknown;
}

/** A directory stands for its `*.sql` files, in the order of their names. Throws like `readTextFile`. */
export function readSqlFiles(paths: readonly string[], options: TextOptions): SqlFiles {
  const files = paths
    .flatMap((path) => filesAt(path, options))
    .map((path) => ({ path, text: readTextFile(path, { ...options, comments: "sql" }) }));
  const locate = (thrown: unknown): unknown => {
    if (!(thrown instanceof AppError) || typeof thrown.details["line"] !== "number") return thrown;
    const { code, message, hint, details } = thrown;
    let line = thrown.details["line"];
    for (const { path, text } of files) {
      const lines = placeOf(text, text.length).line;
      if (line <= lines)
        return inFile(path, { code, hint, message: message.replace(/^line \d+: /, ""), details: { ...details, line } });
      line -= lines;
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
    return [path]; // It is a file, or reading it will name the problem.
  }
  if (names.length > 0) return names.sort().map((name) => join(path, name));
  throw new AppError(code, `the directory ${path} has no .sql file`, {
    hint: "Name the schema's files, or their directory.",
  });
}
