/** What the readers of all formats take and give. */
import { AppError, asAppError, type ErrorCode } from "@patina/base";
import { RECORD_BYTES_MAX } from "./csv-records.js";

export const IMPORT_FORMATS = ["ndjson", "csv", "json"] as const;
export type ImportFormat = (typeof IMPORT_FORMATS)[number];

/** The flags that say how a file is read. */
export interface ReadFlags {
  /** Undefined to tell it from the text. */
  readonly format?: ImportFormat | undefined;
  readonly encoding?: string;
  readonly decimal?: "point" | "comma";
  /** CSV fields that stand for NULL. Quotes keep such a word as text in a text column. */
  readonly null?: readonly string[];
  /** Each is `COLUMN=FIELD`. */
  readonly map?: readonly string[];
  readonly ignoreUnknown?: boolean;
  readonly allowEmpty?: boolean;
}

export interface ReadOptions extends ReadFlags {
  /** Is told the line of a CSV file that names the columns. */
  readonly onHeader: (bytes: Uint8Array) => void;
  /** Is told what the reader left out or assumed. */
  readonly onNote: (text: string) => void;
}

export type SourcePlace = Readonly<{ line: number; column?: number }>;

export interface SourceLine {
  /**
   * What `--skip` counts, from 1: the line in the file, and the last one for a CSV record of several. In a JSON document, which may be
   * one line, it is the number of the object.
   */
  readonly number: number;
  /** Where an object of a JSON document begins. */
  readonly place?: SourcePlace;
  /** The row as a JSON object. Empty if it has a problem. */
  readonly bytes: Uint8Array;
  /** The row as in the file. */
  readonly source: Uint8Array;
  /** Why the row cannot be read, with its line in the message and the details. */
  readonly problem?: AppError;
}

/** The row that `convert` returns, or its problem. */
export function converted(row: Omit<SourceLine, "bytes">, convert: () => Uint8Array): SourceLine {
  try {
    return { ...row, bytes: convert() };
  } catch (thrown) {
    const error = asAppError(thrown);
    const problem = error.details["line"] === undefined ? atPlace(row.place ?? { line: row.number }, error) : error;
    return { ...row, bytes: new Uint8Array(0), problem };
  }
}

/** Replaces the place of an error. */
export function atPlace(place: SourcePlace, thrown: unknown): AppError {
  const { code, message, hint, details } = asAppError(thrown);
  return new AppError(code, `line ${place.line}: ${message.replace(/^line \d+: /, "")}`, {
    cause: thrown,
    details: { ...details, ...place },
    ...(hint && { hint }),
  });
}

/** Completes the message of an error in a file's content with the file and the column. */
export function withFile(file: string, { code, message, hint, details }: AppError): AppError {
  const column = details["column"] === undefined ? "" : ` (column ${String(details["column"])})`;
  return new AppError(code, `${file === "-" ? "standard input" : file}: ${message}${column}`, {
    details,
    ...(hint && { hint }),
  });
}

export function tooLarge(code: ErrorCode): AppError {
  return new AppError(code, `it has more than ${RECORD_BYTES_MAX} bytes`, {
    hint: "Keep large values in object storage and a link here. Is every row on a line of its own?",
  });
}

export const ENCODING_HINT =
  "Save the file as UTF-8, or name its encoding: --encoding windows-1252 reads what older spreadsheets write.";
