/**
 * Detects the separator and the header line of an imported CSV file. The header may come after titles, comments or
 * Excel's `sep=` line. Each separator is therefore tried on each of the first records, and the combination with the
 * most expected column names wins.
 */
import { AppError, textPositionOf } from "@patina/base";
import type { TextStream } from "@patina/system";
import {
  type CsvDialect,
  type CsvField,
  CsvReader,
  type CsvRecord,
  csvRecords,
  RECORD_BYTES_MAX,
} from "./csv-records.ts";
import { errorAtPosition, tooLarge } from "./source.ts";

export interface CsvTable extends CsvDialect {
  readonly header: CsvRecord;
  /** The lines with text above the header. */
  readonly titleLines: readonly number[];
  /** The data records, without empty rows, comments and repeated headers. */
  readonly rows: AsyncIterable<readonly CsvRecord[]>;
}

const DELIMITERS = [",", ";", "\t", "|"];
/** How many records at the start of the file are searched for the header. */
const HEADER_WITHIN = 50;

/**
 * Finds the table, or throws `bad-request`. If no line has an expected name, the first line is used as the header, so
 * that the caller can report its unknown names. `start` is a preview of the file's first bytes, and `chunks` streams
 * the whole file, including those bytes.
 */
export function csvTable({ start, chunks }: TextStream, isExpected: (name: string) => boolean): CsvTable {
  const [best] = headerCandidates(start, isExpected).sort(bestFirst);
  if (best === undefined)
    throw new AppError("bad-request", "no line names the columns", { hint: "Export the table with its header." });
  const { delimiter, header, above } = best;
  assertReadable(header, header); // Compared with itself, the header can fail only for its syntax or its size.
  refuseRowsAbove(header, above);
  const dialect = { delimiter, isPadded: isPadded(header, delimiter) };
  return {
    ...dialect,
    header,
    titleLines: above.map(({ line }) => line),
    rows: rowsBelow(header, csvRecords(chunks, dialect)),
  };
}

interface HeaderCandidate {
  readonly delimiter: string;
  readonly header: CsvRecord;
  readonly above: readonly CsvRecord[];
  readonly expectedNameCount: number;
}

/** Returns each of the file's first records, as read with each possible separator. */
function headerCandidates(start: TextStream["start"], isExpected: (name: string) => boolean): HeaderCandidate[] {
  // If the file begins with a line such as `sep=;`, only that separator is tried, and the line itself is skipped.
  const declaredDelimiter = /^"?sep=([\t!#-~])"?[\r\n]/i.exec(start.toString("latin1", 0, 16))?.[1];
  const delimiters = declaredDelimiter === undefined ? DELIMITERS : [declaredDelimiter];
  const linesToSkip = declaredDelimiter === undefined ? 0 : 1;
  return delimiters.flatMap((delimiter) => {
    const isLastChunk = true;
    const firstRecords = new CsvReader({ delimiter, isPadded: true }).read(start, isLastChunk, HEADER_WITHIN);
    const records = firstRecords.slice(linesToSkip).filter((it) => !isEmpty(it));
    return records.map((header, i) => {
      const expectedNames = new Set(header.fields.map(({ text }) => text).filter(isExpected));
      return { delimiter, header, above: records.slice(0, i), expectedNameCount: expectedNames.size };
    });
  });
}

/** Ties go to the earlier line, and then to the separator that gives more fields. */
function bestFirst(a: HeaderCandidate, b: HeaderCandidate): number {
  if (a.expectedNameCount !== b.expectedNameCount) return b.expectedNameCount - a.expectedNameCount;
  if (a.header.line !== b.header.line) return a.header.line - b.header.line;
  return b.header.fields.length - a.header.fields.length;
}

/** Throws if the record is too large, has a syntax `problem`, or has the wrong number of fields for the header. */
export function assertReadable(record: CsvRecord, { fields: names }: CsvRecord): void {
  const { line, fields, bytes, problem, offset = 0 } = record;
  if (bytes.length > RECORD_BYTES_MAX) throw errorAtPosition({ line }, tooLarge("bad-request"));
  // Trailing fields may be missing only where the header has no name. An extra field is rejected even if it is empty,
  // because an unquoted separator may have shifted the other fields.
  const isComplete = fields.length <= names.length && names.slice(fields.length).every(({ text }) => text === "");
  if (problem === undefined && isComplete) return;
  const why = problem ?? `it has ${fields.length} fields, and the header has ${names.length}`;
  const error = new AppError("bad-request", `the record cannot be read: ${why}`, {
    hint: "A record has as many fields as the header; a field with a separator, a quote or a line end is quoted.",
  });
  // A wrong number of fields is reported at the first extra field, or else at the end of the record.
  const errorOffset = problem === undefined ? (fields[names.length]?.offset ?? bytes.length) : offset;
  throw errorAtOffset(record, errorOffset, error);
}

/** Adds a position to an error: the file's line and column for the byte at `offset` in the record. */
export function errorAtOffset({ line: lastLine, bytes }: CsvRecord, offset: number, thrown: unknown): AppError {
  const positionInRecord = (end: number): ReturnType<typeof textPositionOf> =>
    textPositionOf(Buffer.from(bytes.subarray(0, end)).toString(), end);
  const { line, column } = positionInRecord(offset);
  // A record can span several lines, and knows only the number of its last one.
  const linesBeforeRecord = lastLine - positionInRecord(bytes.length).line;
  return errorAtPosition({ line: linesBeforeRecord + line, column }, thrown);
}

/**
 * Throws if a line above the header looks like data, as happens when a file was sorted together with its header. Such
 * rows would otherwise be skipped as titles.
 */
function refuseRowsAbove(header: CsvRecord, above: readonly CsvRecord[]): void {
  const filledFieldCount = ({ fields }: CsvRecord): number => fields.filter((field) => !isBlank(field)).length;
  const looksLikeData = (record: CsvRecord): boolean => {
    if (record.fields.length !== header.fields.length || isComment(record)) return false;
    // A spreadsheet pads a title to the table's width, but with empty fields.
    return filledFieldCount(record) > filledFieldCount(header) / 2;
  };
  const row = above.find(looksLikeData);
  if (row === undefined) return;
  throw errorAtPosition(
    { line: row.line },
    new AppError("bad-request", `it looks like a row, but the columns are named in line ${header.line}`, {
      hint: "Move the line below the names, or put # before it.",
    }),
  );
}

/** Spaces around fields count as padding only if the header has a space beside every separator. */
function isPadded({ bytes }: CsvRecord, delimiter: string): boolean {
  const names = Buffer.from(bytes).toString().split(delimiter);
  if (names.length <= 1) return false;
  return names.slice(1).every((name, i) => {
    const previousName = names[i];
    // An empty name, as after a trailing separator, needs no space unless it follows the first separator.
    return name.startsWith(" ") || previousName?.endsWith(" ") === true || (name === "" && i > 0);
  });
}

async function* rowsBelow(header: CsvRecord, pages: CsvTable["rows"]): CsvTable["rows"] {
  const names = header.fields.map(({ text }) => text.trim());
  const isRow = (record: CsvRecord): boolean => {
    const { line, fields } = record;
    if (line <= header.line || isEmpty(record)) return false;
    if (names.length === 1) return true; // With one column, a comment or a second header cannot be told from a value.
    if (fields.length === 1) return !isComment(record);
    const repeatsHeader = names.every((name, i) => fields[i]?.text.trim() === name);
    return !repeatsHeader;
  };
  for await (const records of pages) yield records.filter(isRow);
}

function isComment({ fields: [first] }: CsvRecord): boolean {
  return first?.text.startsWith("#") === true;
}

/** Whether all fields are blank. Spreadsheets export a cleared row as a line of separators. */
function isEmpty({ fields, problem }: CsvRecord): boolean {
  return problem === undefined && fields.every(isBlank);
}

/** Whether a field has only white space, or the Ctrl-Z with which old Windows programs end a file. */
export function isBlank({ text }: CsvField): boolean {
  return text.trim() === "" || text === "\u001a";
}
