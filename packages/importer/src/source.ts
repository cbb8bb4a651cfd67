/**
 * The types that the CSV and JSON readers of an import share: their options, and the rows that they produce. This file
 * also has the functions that add a file name, a line and a column to an error.
 */
import { AppError, asAppError, type ErrorCode } from "@patina/base";
import { RECORD_BYTES_MAX } from "./csv-records.ts";

export const IMPORT_FORMATS = ["ndjson", "csv", "json"] as const;
export type ImportFormat = (typeof IMPORT_FORMATS)[number];

/** The flags that say how a file is read. */
export interface ReadFlags {
  /** If undefined, the format is detected from the content. */
  readonly format?: ImportFormat | undefined;
  readonly encoding?: string;
  readonly decimal?: "point" | "comma";
  /** CSV values that stand for NULL. In a text column, a quoted occurrence is still imported as text. */
  readonly null?: readonly string[];
  /** The `--map` arguments, each of the form `COLUMN=FIELD`. */
  readonly map?: readonly string[];
  readonly ignoreUnknown?: boolean;
  readonly allowEmpty?: boolean;
}

export interface ReadOptions extends ReadFlags {
  /** Called with the header line of a CSV file. */
  readonly onHeader: (bytes: Uint8Array) => void;
  /** Called with a note for the user whenever the reader skips or assumes something. */
  readonly onNote: (text: string) => void;
}

export type SourcePlace = Readonly<{ line: number; column?: number }>;

export interface SourceLine {
  /**
   * The row's position as `--skip` counts it, starting at 1. Normally this is its line number, or the last line of a
   * multi-line CSV record. In a JSON document, which may be a single line, it is the number of the object.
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

/** Builds a `SourceLine` from the result of `convert`. If that throws, the error becomes the row's `problem`. */
export function convertOrRecordProblem(row: Omit<SourceLine, "bytes">, convert: () => Uint8Array): SourceLine {
  try {
    return { ...row, bytes: convert() };
  } catch (thrown) {
    const error = asAppError(thrown);
    const problem =
      error.details["line"] === undefined ? errorAtPosition(row.place ?? { line: row.number }, error) : error;
    return { ...row, bytes: new Uint8Array(0), problem };
  }
}

/** Returns a copy of the error with this position in its message and details, replacing any earlier line number. */
export function errorAtPosition(place: SourcePlace, thrown: unknown): AppError {
  const { code, message, hint, details } = asAppError(thrown);
  return new AppError(code, `line ${place.line}: ${message.replace(/^line \d+: /, "")}`, {
    cause: thrown,
    details: { ...details, ...place },
    ...(hint && { hint }),
  });
}

/** Adds the file's name and the column number to the message of an error in the file's content. */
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
