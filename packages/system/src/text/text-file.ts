/**
 * Reads the text files that people write: UTF-8 or UTF-16, with or without a byte order mark, with the line ends of any system.
 * Older encodings cannot be told apart, so their bytes are refused with their place, and never guessed or replaced.
 */
import { isUtf8 } from "node:buffer";
import { readFileSync } from "node:fs";
import { AppError, type ErrorCode, messageOf, placeOf } from "@patina/base";
import { encodingOf } from "./encoding.js";

export interface TextOptions {
  readonly code: ErrorCode;
  /** The remedy if the file cannot be opened. */
  readonly hint?: string;
  /** The syntax of comments, where a byte of another encoding does no harm. */
  readonly comments?: keyof typeof COMMENTS;
}

/** Each pattern captures comments, and passes over strings, which may hold the characters that start one. */
const COMMENTS = {
  toml: /"""[^]*?"""|'{3}[^]*?'{3}|"(?:\\.|[^"\\\n])*"|'[^'\n]*'|(#.*)/g,
  sql: /'[^']*'|"[^"]*"|`[^`]*`|\[[^\]]*\]|(--.*|\/\*[^]*?\*\/)/g,
  pem: /-----BEGIN[^]*?-----END|(.)/g,
} as const;

/** `-` is standard input. Throws `code`, with the file's name. */
export function readTextFile(path: string, options: TextOptions): string {
  let bytes: Buffer;
  try {
    bytes = readFileSync(path === "-" ? 0 : path);
  } catch (cause) {
    const { code, hint = "Name a file that exists, and that this user may read." } = options;
    throw new AppError(code, `cannot read ${path}: ${messageOf(cause)}`, { cause, hint });
  }
  return decodeText(bytes, path, options);
}

/** Throws like `readTextFile`. */
export function decodeText(bytes: Uint8Array, file: string, options: TextOptions): string {
  try {
    // Files that were joined have a mark before each part, and an end-of-file character if Windows joined them.
    const text = decode(bytes, options).replace(/^\uFEFF+/gm, "");
    const whole = text.endsWith("\u001a") ? text.slice(0, -1) : text;
    return whole.includes("\n") ? whole.replaceAll("\r\r\n", "\r\n") : whole.replaceAll("\r", "\n");
  } catch (thrown) {
    throw thrown instanceof AppError ? inFile(file, thrown) : thrown;
  }
}

/** Puts `FILE:LINE:COLUMN` before the message, as far as the details have them. */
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
  const blank = (all: string, comment?: string): string => (comment === undefined ? all : " ".repeat(all.length));
  const at = (comments === undefined ? text : text.replace(COMMENTS[comments], blank)).indexOf("\uFFFD");
  if (at === -1) return text;
  throw new AppError(code, `the text is not ${encoding.toUpperCase()}`, {
    hint: "Save the file as UTF-8. `iconv -f windows-1252 -t utf-8` converts what older Windows programs write.",
    details: placeOf(text, at),
  });
}
