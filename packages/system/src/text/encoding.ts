/**
 * Detects a text file's encoding from its first bytes. It also recognises formats that users often pass by mistake,
 * such as archives and spreadsheets, so that the error can say how to convert the file.
 */
import { AppError, type ErrorCode } from "@patina/base";

/** How many bytes `encodingOf` examines. */
export const START_BYTES = 64;

/** The formats that cannot be read. Each pattern matches the file's first bytes, written in hex. */
const NOT_TEXT: readonly (readonly [start: RegExp, what: string, hint: string])[] = [
  [/^1f8b/, "compressed with gzip", "Unpack it first: `gunzip`."],
  [/^28b52ffd/, "compressed with zstd", "Unpack it first: `unzstd`."],
  [/^fd377a585a00/, "compressed with xz", "Unpack it first: `unxz`."],
  [/^425a683.314159/, "compressed with bzip2", "Unpack it first: `bunzip2`."],
  [/^504b0304/, "a ZIP archive or a workbook (.xlsx, .ods)", "Unpack it, or save the sheet as CSV."],
  [/^d0cf11e0/, "an Office document (.xls)", "Save the sheet as CSV."],
  [/^5041523115/, "in Parquet format", "Export it as CSV or NDJSON."],
  [
    /^53514c69746520666f726d6174203300/,
    "a SQLite database",
    "Export it: `sqlite3 FILE .schema`, or `sqlite3 -json FILE 'SELECT …'`.",
  ],
  [/^7b5c727466/, "rich text (RTF)", "Save it as plain text."],
  [/^(fffe0000|0000feff|(..000000){2}|(000000..){2})/, "UTF-32", "Convert it: `iconv -f utf-32 -t utf-8`."],
  [
    /^30(8[0-3]|..0201)/,
    "in the binary form DER, not PEM",
    "Convert it: `openssl x509 -inform der -in FILE` for a certificate, `openssl pkey -inform der -in FILE` for a key, `openssl pkcs12 -nodes -in FILE` for .p12 and .pfx.",
  ],
];

/**
 * Returns the encoding, or undefined if there is no byte order mark or other sign of one. Throws an error with the
 * given code if the file has one of the formats in `NOT_TEXT`.
 */
export function encodingOf(bytes: Uint8Array, code: ErrorCode): "utf-8" | "utf-16le" | "utf-16be" | undefined {
  const start = Buffer.from(bytes.subarray(0, START_BYTES));
  const hex = start.toString("hex");
  const [, what, hint = ""] = NOT_TEXT.find(([pattern]) => pattern.test(hex)) ?? [];
  if (what !== undefined) throw new AppError(code, `the file is ${what}`, { hint });
  if (hex.startsWith("efbbbf")) return "utf-8";
  if (hex.startsWith("fffe")) return "utf-16le";
  if (hex.startsWith("feff")) return "utf-16be";
  // Without a byte order mark, UTF-16 can be recognised by the zero byte next to each ASCII character.
  const hasZeros = (parity: number): boolean =>
    start.filter((byte, i) => byte === 0 && i % 2 === parity).length > start.length / 5;
  if (hasZeros(1)) return "utf-16le";
  return hasZeros(0) ? "utf-16be" : undefined;
}
