/**
 * Loads any number of rows into a table from a request body with one JSON object per line (NDJSON). The rows are
 * written in small batches, called _slices_, so that neither this agent nor its peers are blocked:
 *
 *   bytes ─► lines ─► objects ─► slice ─► one transaction ─► only now the next slice is read
 *
 * The slices of all loads at an agent take turns, so many loads burden it no more than one. If a line is rejected, the
 * lines before it are written, and the lines after it are not. If the client asked to continue after errors, all valid
 * lines are written, and the rejected lines are reported.
 */
import { AppError, asAppError, type ErrorCode, type RowWrite, type Write, type WriteOutcome } from "@patina/base";
import type { LimitFunction } from "p-limit";
import { linesOf } from "./ndjson-lines.js";
import { readObjectLine } from "./object-line.js";
import { type Rejected, RejectedLines } from "./rejected-lines.js";

export interface BulkLimits {
  /** The most rows in one slice. A slice also ends when its text reaches `sliceBytesMax`. */
  readonly sliceRowsMax: number;
  readonly sliceBytesMax: number;
  readonly lineBytesMax: number;
  /**
   * The most concurrent loads per agent. The same number again is reserved for callers that have no load running.
   * Further loads are rejected with `too-many`.
   */
  readonly loadsMax: number;
  /** A load times out if no bytes arrive for this long. */
  readonly idleMs: number;
  /** How often a slice is retried, after `retryAfterMs` each time, if the database is busy or its queue is full. */
  readonly retriesMax: number;
  readonly retryAfterMs: number;
  /** The most rejected lines that a response lists. The others are only counted. */
  readonly rejectedMax: number;
}

export const defaultBulkLimits: BulkLimits = {
  sliceRowsMax: 100,
  sliceBytesMax: 64 << 10,
  lineBytesMax: 1 << 20,
  loadsMax: 8,
  idleMs: 30_000,
  retriesMax: 40,
  retryAfterMs: 50,
  rejectedMax: 1000,
};

/** Whether a load stops at an invalid line, or skips it and continues. */
export type OnError = "stop" | "continue";

export interface BulkParts {
  readonly table: string;
  /** The write options that apply to every row. */
  readonly row: Pick<RowWrite, "typed" | "deleted" | "condition">;
  readonly write: (write: Write) => Promise<WriteOutcome>;
  /** The queue, shared by all loads of an agent, in which their slices take turns. */
  readonly turns: LimitFunction;
  readonly limits: BulkLimits;
  readonly onError: OnError;
}

/** The progress of a load, which counts only committed rows. */
export interface BulkProgress {
  /** All lines up to this one are written or rejected, so a repeated load can start after it. */
  committedLines: number;
  rowsRead: number;
  rowsChanged: number;
  /** The number of transactions with changes, and the version of the last. */
  versions: number;
  lastVersion: number | null;
}

/** Errors of a single line, which the sender has to correct. Others concern the whole load. */
const LINE_ERRORS: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  "bad-request",
  "sql-error",
  "row-too-large",
  "transaction-too-large",
  "version-mismatch",
  "not-owner",
]);
const TRANSIENT_ERRORS: ReadonlySet<ErrorCode> = new Set<ErrorCode>(["too-many", "store-busy"]);

interface SlicedRow {
  readonly line: number;
  readonly write: RowWrite;
}

export class BulkLoad {
  readonly progress: BulkProgress = { committedLines: 0, rowsRead: 0, rowsChanged: 0, versions: 0, lastVersion: null };
  readonly #parts: BulkParts;
  readonly #rejected: RejectedLines;
  #slice: SlicedRow[] = [];
  #sliceBytes = 0;
  /** The number of the last line that was read or rejected. */
  #lastLine = 0;

  constructor(parts: BulkParts) {
    this.#parts = parts;
    this.#rejected = new RejectedLines(parts.limits.rejectedMax);
  }

  /** The lines that were left out; none unless the load continues after errors. */
  get rejected(): Rejected {
    return this.#rejected.report();
  }

  /**
   * Loads the whole stream. Throws the first error that ends the load, with `line`, and `column` or `field` if known, in its details.
   * `progress` is valid then, too.
   */
  async run(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const { lineBytesMax } = this.#parts.limits;
    try {
      for await (const lines of linesOf(chunks, lineBytesMax, (error) => this.#reject(error))) {
        for (const { number, bytes } of lines) await this.#addLine(number, bytes);
      }
    } catch (thrown) {
      const error = asAppError(thrown);
      if (LINE_ERRORS.has(error.code)) await this.#commit(); // The lines before the invalid one are valid.
      throw error;
    }
    await this.#commit();
    this.progress.committedLines = this.#lastLine;
  }

  async #addLine(line: number, bytes: Uint8Array): Promise<void> {
    let values;
    try {
      values = readObjectLine(bytes);
    } catch (thrown) {
      return this.#reject(atLine(line, asAppError(thrown)));
    }
    this.#lastLine = line;
    // A blank line has no values.
    if (values === undefined) return;
    const { table, row, limits } = this.#parts;
    this.#slice.push({ line, write: { table, values, ...row } });
    this.#sliceBytes += bytes.length;
    if (this.#slice.length >= limits.sliceRowsMax || this.#sliceBytes >= limits.sliceBytesMax) await this.#commit();
  }

  /**
   * Writes the current slice. If it has an invalid row and the load continues after errors, the rows are retried
   * singly.
   */
  async #commit(): Promise<void> {
    const slice = this.#slice;
    this.#slice = [];
    this.#sliceBytes = 0;
    if (slice.length === 0) return;
    if (this.#parts.onError === "stop") return this.#writeInOrder(slice);
    const error = await this.#write(slice);
    if (error === undefined) return;
    if (!LINE_ERRORS.has(error.code)) throw error;
    await this.#writeIndividually(slice);
  }

  /** Writes each row as its own transaction. All are submitted together and in order, so that they share one commit. */
  async #writeIndividually(rows: readonly SlicedRow[]): Promise<void> {
    const { write, turns } = this.#parts;
    const outcomes = await turns(async () => {
      return Promise.all(rows.map(async (row) => write({ kind: "rows", rows: [row.write] }).catch(failedOutcome)));
    });
    for (const [i, row] of rows.entries()) {
      const outcome = outcomes[i];
      if (outcome?.ok === true) this.#recordProgress([row], outcome);
      else if (outcome !== undefined && LINE_ERRORS.has(outcome.error.code)) {
        this.#reject(atLine(row.line, outcome.error, row.write));
      } else {
        // The error is not this line's fault, so retry from here. The later rows are written again too, since one of
        // them may be a later state of the same object.
        return this.#writeInOrder(rows.slice(i));
      }
    }
  }

  /**
   * Writes rows as one transaction. If that is rejected, it bisects them until each invalid row is alone, which takes a
   * few short writes. A row is reported only after it has failed on its own, because another client's write may have
   * changed the outcome in between.
   */
  async #writeInOrder(rows: readonly SlicedRow[]): Promise<void> {
    const error = await this.#write(rows);
    if (error === undefined) return;
    if (!LINE_ERRORS.has(error.code)) throw error;
    const [first] = rows;
    if (first !== undefined && rows.length === 1) return this.#reject(atLine(first.line, error, first.write));
    const middle = rows.length >> 1;
    await this.#writeInOrder(rows.slice(0, middle));
    await this.#writeInOrder(rows.slice(middle));
  }

  /** Leaves a line out, or ends the load with its error. */
  #reject(error: AppError): void {
    if (this.#parts.onError === "stop") throw error;
    this.#rejected.add(error);
    this.#lastLine = Math.max(this.#lastLine, Number(error.details["line"]));
  }

  /** Writes one transaction. Returns undefined on success, and the error if nothing was written. */
  async #write(slice: readonly SlicedRow[]): Promise<AppError | undefined> {
    const { write, turns, limits } = this.#parts;
    const rows = slice.map((it) => it.write);
    for (let retries = 0; ; retries++) {
      const outcome = await turns(async () => write({ kind: "rows", rows }).catch(failedOutcome));
      if (outcome.ok) return this.#recordProgress(slice, outcome);
      if (!TRANSIENT_ERRORS.has(outcome.error.code) || retries >= limits.retriesMax) return outcome.error;
      await new Promise((resolve) => setTimeout(resolve, limits.retryAfterMs));
    }
  }

  /** Adds a committed transaction to the progress. `change` is undefined if the transaction changed no rows. */
  #recordProgress(written: readonly SlicedRow[], { change, rows }: Extract<WriteOutcome, { ok: true }>): undefined {
    const { progress } = this;
    progress.committedLines = written.at(-1)?.line ?? progress.committedLines;
    progress.rowsRead += written.length;
    progress.rowsChanged += rows.length;
    if (change !== undefined) progress.versions++;
    progress.lastVersion = change?.version ?? progress.lastVersion;
  }
}

function failedOutcome(thrown: unknown): Extract<WriteOutcome, { ok: false }> {
  return { ok: false, error: asAppError(thrown) };
}

/** Adds the line number to an error, and also the faulty field if that can be identified with certainty. */
function atLine(line: number, error: AppError, write?: RowWrite): AppError {
  const field = error.details["field"] ?? (write === undefined ? undefined : fieldNamed(error.message, write));
  return new AppError(error.code, error.message, {
    cause: error,
    hint: error.hint ?? "Correct the line.",
    details: { ...error.details, line, ...(field === undefined ? {} : { field }) },
  });
}

/**
 * Finds the column that violated a constraint. SQLite's message quotes the constraint's expression, so this returns the
 * row's column that the message mentions outside string literals, if there is exactly one.
 */
function fieldNamed(message: string, { values }: RowWrite): string | undefined {
  const words = new Set(message.replaceAll(/'[^']*'/g, " ").match(/\w+/g));
  const named = Object.keys(values).filter((column) => words.has(column));
  return named.length === 1 ? named[0] : undefined;
}
