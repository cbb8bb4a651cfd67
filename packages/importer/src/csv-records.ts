/**
 * A streaming CSV parser for imports, which splits bytes into records and fields. After a quoting mistake, it reports
 * only the record's first line as invalid and continues on the next line, so an unclosed quote does not swallow the
 * following records. Its memory use is bounded by the limits on a record's and a line's size.
 *
 * `CsvReader` appends each chunk to its buffer, and scans one record at a time. A scan has one of three results:
 *
 * - Fields, as for the line `a,"b ""c"""`. The record is consumed. Its quoted fields may span several lines.
 * - A problem, as for the line `a,"b"c`. Only the first line is consumed.
 * - "incomplete", as when the chunk ends after `a,"b`. The record is scanned again when the next chunk has arrived.
 */
import { AppError } from "@patina/base";

export interface CsvField {
  readonly text: string;
  readonly isQuoted: boolean;
  /** Where the field begins in the record's bytes. */
  readonly offset: number;
}

export interface CsvDialect {
  /** One ASCII character. */
  readonly delimiter: string;
  /** Whether spaces around fields are padding to be trimmed, as in `a, b`. */
  readonly isPadded: boolean;
}

export interface CsvRecord {
  /** The number of the record's last line in the file, from 1. */
  readonly line: number;
  /** The record as in the file, without the line end. */
  readonly bytes: Uint8Array;
  readonly fields: readonly CsvField[];
  /** Why the record cannot be read. It has no fields then. */
  readonly problem?: string;
  /** Where the field with the problem begins in the bytes. */
  readonly offset?: number;
}

/** The largest record, in bytes. */
export const RECORD_BYTES_MAX = 1 << 20;
/**
 * The longest line that is reported as one invalid row. A longer line aborts the import, as the file is not a table.
 */
export const LINE_BYTES_MAX = 16 << 20;

const QUOTE = 0x22;
const LINE_FEED = 0x0a;
const CARRIAGE_RETURN = 0x0d;
const SPACE = 0x20;

/** Text must be UTF-8, whose bytes beyond ASCII are never delimiters, quotes or line ends. Empty lines are skipped. */
export async function* csvRecords(
  chunks: AsyncIterable<Uint8Array>,
  dialect: CsvDialect,
): AsyncGenerator<readonly CsvRecord[], void, void> {
  const reader = new CsvReader(dialect);
  for await (const chunk of chunks) yield reader.read(chunk, false);
  yield reader.read(new Uint8Array(0), true);
}

/** The result of scanning one record: its fields and its end, a syntax error, or a need for more bytes. */
type Scanned =
  | { readonly fields: readonly CsvField[]; readonly end: number }
  | { readonly problem: string; readonly offset: number }
  | "incomplete";

interface ScannedField extends CsvField {
  /** The offset in the buffer just after the field. */
  readonly end: number;
}

/** The result of scanning one field, with the same three cases as for a record. */
type FieldScan = ScannedField | { readonly problem: string } | "incomplete";

export class CsvReader {
  readonly #delimiter: number;
  readonly #isPadded: boolean;
  #buffer = Buffer.alloc(0);
  /** The offset in `#buffer` at which the next record begins. */
  #recordStart = 0;
  /** The number of lines consumed so far. */
  #line = 0;
  #isLastChunk = false;

  constructor({ delimiter, isPadded }: CsvDialect) {
    this.#delimiter = delimiter.charCodeAt(0);
    this.#isPadded = isPadded;
  }

  /** Returns the records that this chunk completes, and keeps the remaining bytes for the next call. */
  read(chunk: Uint8Array, isLast: boolean, recordsMax = Infinity): CsvRecord[] {
    this.#buffer = Buffer.concat([this.#buffer.subarray(this.#recordStart), chunk]);
    this.#recordStart = 0;
    this.#isLastChunk = isLast;
    const records: CsvRecord[] = [];
    while (this.#recordStart < this.#buffer.length && records.length < recordsMax) {
      const record = this.#nextRecord();
      if (record === undefined) break;
      if (record.bytes.length > 0) records.push(record);
    }
    return records;
  }

  /** Returns the next record, or undefined if more bytes are needed. */
  #nextRecord(): CsvRecord | undefined {
    const scanned = this.#scanRecord();
    if (scanned === "incomplete") return undefined;
    if ("fields" in scanned) return this.#consumeRecord(scanned.end, scanned.fields);
    // Only the first line is certain to belong to this record.
    const end = this.#lineEnd();
    return end === undefined ? undefined : { ...this.#consumeRecord(end, []), ...scanned };
  }

  /** Consumes the record that ends at `end`, together with its line ending. */
  #consumeRecord(end: number, fields: readonly CsvField[]): CsvRecord {
    const bytes = this.#buffer.subarray(this.#recordStart, end);
    const isCrLf = this.#buffer[end] === CARRIAGE_RETURN && this.#buffer[end + 1] === LINE_FEED;
    this.#recordStart = end + (isCrLf ? 2 : 1);
    this.#line++;
    for (const { text, isQuoted } of fields) if (isQuoted) this.#line += countLineBreaks(text);
    return { line: this.#line, bytes, fields };
  }

  /**
   * Scans the next record without consuming it. Each round of the loop reads one field, and steps over its delimiter.
   */
  #scanRecord(): Scanned {
    const delimiter = this.#delimiter;
    const fields: CsvField[] = [];
    for (let at = this.#recordStart; ; at++) {
      at = this.#afterPadding(at);
      const offset = at - this.#recordStart;
      const field = this.#buffer[at] === QUOTE ? this.#scanQuoted(at) : this.#scanUnquoted(at, delimiter);
      if (field === "incomplete") return this.#isBufferOverLimit ? this.#tooLong(offset) : "incomplete";
      if ("problem" in field) return { problem: field.problem, offset };
      if (field.end - this.#recordStart > RECORD_BYTES_MAX) return this.#tooLong(offset);
      fields.push(field);
      at = this.#afterPadding(field.end);
      const next = this.#buffer[at];
      if (next === delimiter) continue;
      if (this.#needsMoreBytesAt(at)) return "incomplete";
      if (endsLine(next)) return { fields, end: at };
      return { problem: "text follows a closing quote: a quote inside a quoted field must be doubled", offset };
    }
  }

  #scanQuoted(start: number): FieldScan {
    const bytes = this.#buffer;
    let close = bytes.indexOf(QUOTE, start + 1);
    // A doubled quote stands for one quote in the text, and does not close the field.
    while (close !== -1 && bytes[close + 1] === QUOTE) close = bytes.indexOf(QUOTE, close + 2);
    if (close === -1) return this.#isLastChunk ? { problem: "a quote is not closed" } : "incomplete";
    const text = bytes.toString("utf8", start + 1, close).replaceAll('""', '"');
    return { text, isQuoted: true, offset: start - this.#recordStart, end: close + 1 };
  }

  #scanUnquoted(start: number, delimiter: number): FieldScan {
    const bytes = this.#buffer;
    let end = start;
    for (; end < bytes.length; end++) {
      const byte = bytes[end];
      if (byte === QUOTE) return { problem: "a field with a quote inside must be quoted, and the quote doubled" };
      if (byte === delimiter || endsLine(byte)) break;
    }
    if (end === bytes.length && !this.#isLastChunk) return "incomplete";
    const text = bytes.toString("utf8", start, end);
    return { text: this.#isPadded ? text.trimEnd() : text, isQuoted: false, offset: start - this.#recordStart, end };
  }

  #afterPadding(start: number): number {
    let at = start;
    while (this.#isPadded && this.#buffer[at] === SPACE) at++;
    return at;
  }

  get #isBufferOverLimit(): boolean {
    return this.#buffer.length - this.#recordStart > RECORD_BYTES_MAX;
  }

  /** Describes an oversized record. If its first line is short enough, an unclosed quote is the likely cause. */
  #tooLong(offset: number): Scanned {
    const lineEnd = this.#lineEnd();
    const isOneLine = lineEnd === undefined || lineEnd - this.#recordStart > RECORD_BYTES_MAX;
    return {
      problem: `it has more than ${RECORD_BYTES_MAX} bytes${isOneLine ? "" : ": is a quote not closed?"}`,
      offset,
    };
  }

  /** Whether the buffer ends here, so that the next chunk could still complete a CRLF or a doubled quote. */
  #needsMoreBytesAt(end: number): boolean {
    if (this.#isLastChunk) return false;
    const decidingByteAt = this.#buffer[end] === CARRIAGE_RETURN ? end + 1 : end;
    return decidingByteAt >= this.#buffer.length;
  }

  /** Returns the end of the current line, or undefined if more bytes are needed. */
  #lineEnd(): number | undefined {
    const rest = this.#buffer.subarray(this.#recordStart);
    const ends = [rest.indexOf(LINE_FEED), rest.indexOf(CARRIAGE_RETURN)].filter((end) => end !== -1);
    const end = this.#recordStart + Math.min(rest.length, ...ends);
    if (!this.#needsMoreBytesAt(end)) return end;
    if (rest.length <= LINE_BYTES_MAX) return undefined;
    const line = this.#line + 1;
    throw new AppError("row-too-large", `line ${line}: it has more than ${LINE_BYTES_MAX} bytes`, {
      hint: "Is this a CSV file?",
      details: { line },
    });
  }
}

/** `byte` is undefined at the end of the input. */
function endsLine(byte: number | undefined): boolean {
  return byte === undefined || byte === LINE_FEED || byte === CARRIAGE_RETURN;
}

function countLineBreaks(text: string): number {
  return text.match(/\r\n|\r|\n/g)?.length ?? 0;
}
