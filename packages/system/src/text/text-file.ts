/**
 * Reads hand-written text files, such as configurations and schemas. It accepts UTF-8 and UTF-16, with or without a
 * byte order mark, and the line endings of any system. Legacy encodings cannot be told apart, so their bytes are never
 * guessed or replaced; the file is rejected with the position of the first such byte.
 */
import { isUtf8 } from "node:buffer";
import { readFileSync } from "node:fs";
import { AppError, type ErrorCode, messageOf, textPositionOf } from "@patina/base";
import { encodingOf } from "./encoding.ts";
import { readAtMost } from "./read-at-most.ts";

export interface TextOptions {
  /** The code of any error that is thrown. */
  readonly code: ErrorCode;
  /** The remedy if the file cannot be opened. */
  readonly hint?: string;
  /** The file's comment syntax. If it is given, invalid bytes are tolerated inside comments. */
  readonly comments?: keyof typeof COMMENTS;
}

/**
 * Each pattern captures comments. It also matches strings without capturing them, as they may contain comment markers.
 */
const COMMENTS = {
  // """…""" | '''…''' | "…" with escapes | '…' | (# comment)
  toml: /"""[^]*?"""|'{3}[^]*?'{3}|"(?:\\.|[^"\\\n])*"|'[^'\n]*'|(#.*)/g,
  // '…' | "…" | `…` | […] | (-- comment, or block comment)
  sql: /'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]|(--.*|\/\*[^]*?\*\/)/g,
  // Every character outside a BEGIN … END block counts as a comment.
  pem: /-----BEGIN[^]*?-----END|(.)/g,
} as const;

const STDIN = 0;

/** Reads a file, or standard input if the path is `-`. Errors have the code `options.code`, and name the file. */
export function readTextFile(path: string, options: TextOptions): string {
  return decodeText(readBytes(path, options), path, options);
}

/** Reads no more than `bytesMax` bytes. Throws like `readTextFile`. */
export function readBytes(path: string, options: TextOptions, bytesMax = Infinity): Buffer {
  const file = path === "-" ? STDIN : path;
  try {
    return bytesMax === Infinity ? readFileSync(file) : readAtMost(file, bytesMax);
  } catch (cause) {
    const { code, hint = "Name a file that exists, and that this user may read." } = options;
    throw new AppError(code, `cannot read ${path}: ${messageOf(cause)}`, { cause, hint });
  }
}

/** Throws like `readTextFile`. */
export function decodeText(bytes: Uint8Array, file: string, options: TextOptions): string {
  try {
    // Concatenated files have a byte order mark before each part, and end in Ctrl-Z if they were joined on Windows.
    const text = decode(bytes, options).replace(/^\uFEFF+/gm, "");
    const withoutCtrlZ = text.endsWith("\u001a") ? text.slice(0, -1) : text;
    // Repair line endings that were converted twice. A file without any line feed uses carriage returns alone.
    return withoutCtrlZ.includes("\n")
      ? withoutCtrlZ.replaceAll("\r\r\n", "\r\n")
      : withoutCtrlZ.replaceAll("\r", "\n");
  } catch (thrown) {
    throw thrown instanceof AppError ? inFile(file, thrown) : thrown;
  }
}

/**
 * Returns the error with `FILE:LINE:COLUMN` before its message. The line and column come from its details, if present.
 */
export function inFile(
  file: string,
  { code, message, hint, details }: Pick<AppError, "code" | "message" | "hint" | "details">,
): AppError {
  const place = [file, details["line"], details["column"]].filter((part) => part !== undefined).join(":");
  return new AppError(code, `${place}: ${message}`, { details: { ...details, file }, ...(hint && { hint }) });
}

function decode(bytes: Uint8Array, { code, comments }: TextOptions): string {
  const encoding = encodingOf(bytes, code) ?? "utf-8";
  const text = new TextDecoder(encoding).decode(bytes);
  if (encoding === "utf-8" && isUtf8(bytes)) return text;
  // The decoder has replaced each invalid byte with U+FFFD. Look for one outside the comments, which are overwritten
  // with spaces so that positions stay the same.
  const blankComment = (match: string, comment?: string): string =>
    comment === undefined ? match : " ".repeat(match.length);
  const withoutComments = comments === undefined ? text : text.replace(COMMENTS[comments], blankComment);
  const invalidAt = withoutComments.indexOf("\uFFFD");
  if (invalidAt === -1) return text;
  throw new AppError(code, `the text is not ${encoding.toUpperCase()}`, {
    hint: "Save the file as UTF-8. `iconv -f windows-1252 -t utf-8` converts what older Windows programs write.",
    details: textPositionOf(text, invalidAt),
  });
}
