/**
 * Opens the input of `patina import`, which is a file or `-` for standard input. This file also chooses the input's
 * format, and turns read failures into errors that name the file.
 */
import { createReadStream, statSync } from "node:fs";
import type { Readable } from "node:stream";
import { AppError, asAppError, messageOf } from "@patina/base";
import { type ImportFormat, withFile } from "@patina/importer";

interface Opened {
  readonly input: Readable;
  /** The file's size. Undefined for standard input. */
  readonly bytes: number | undefined;
  readonly bytesRead: () => number;
}

export function openInput(file: string): Opened {
  if (file === "-") return { input: process.stdin, bytes: undefined, bytesRead: () => 0 };
  try {
    const { size } = statSync(file);
    const input = createReadStream(file, { highWaterMark: 256 << 10 });
    return { input, bytes: size, bytesRead: () => input.bytesRead };
  } catch (cause) {
    throw new AppError("bad-request", `cannot read ${file}: ${messageOf(cause)}`, { cause, hint: "Name a file." });
  }
}

/**
 * Chooses the format from `--format` or the file's extension. Returns undefined for a pipe, whose format is detected
 * from its content.
 */
export function formatOf(file: string, format: ImportFormat | undefined): ImportFormat | undefined {
  if (format !== undefined || file === "-" || file.startsWith("/dev/")) return format;
  if (/\.(csv|tsv|psv|tab|txt)$/i.test(file)) return "csv";
  if (/\.json$/i.test(file)) return "json";
  if (/\.(ndjson|jsonl)$/i.test(file)) return "ndjson";
  throw new AppError("bad-request", `the name ${file} has no known extension`, {
    hint: "Add --format csv, ndjson or json. Unpack an archive first, and save a workbook as CSV.",
  });
}

/**
 * Adds the file's name to errors about the input. Other errors from Patina, such as an unreachable agent, are
 * unchanged.
 */
export function unreadableFile(thrown: unknown, file: string): AppError {
  if (thrown instanceof AppError)
    return thrown.code === "bad-request" || "line" in thrown.details ? withFile(file, thrown) : thrown;
  const { message } = asAppError(thrown);
  return new AppError("bad-request", `cannot read ${file}: ${message}`, { cause: thrown, hint: "Name a file." });
}
