/**
 * Loads any number of rows into a table from a request body with one JSON object per line (NDJSON). The rows are
 * collected in small batches, called _slices_. Each slice is committed as one transaction before the next is read, so
 * that neither this agent nor its peers are blocked. The slices of all loads at an agent take turns, so many loads
 * burden it no more than one.
 *
 * One invalid row fails its whole transaction. Suppose that line 70 in a slice of 100 lines violates a constraint:
 *
 * - With `onError: "stop"`, the slice is halved until line 70 fails alone. Lines 1 to 69 are written, and the load
 *   throws the error of line 70.
 * - With `onError: "continue"`, each row is written individually. Line 70 is reported, and all others are written.
 */
import { type AppError, asAppError, type ErrorCode, type RowWrite, type Write, type WriteOutcome } from "@patina/base";
import type { LimitFunction } from "p-limit";
import { linesOf } from "./ndjson-lines.ts";
import { readObjectLine } from "./object-line.ts";
import { type Rejected, RejectedLines } from "./rejected-lines.ts";
import type { BulkLimits } from "./bulk-limits.ts";
import { atLine, LINE_ERRORS } from "./line-errors.ts";

/** Whether a load stops at an invalid line, or skips it and continues. */
export type OnError = "stop" | "continue";

export interface BulkLoadOptions {
  readonly table: string;
  /** The write options that apply to every row. */
  readonly row: Pick<RowWrite, "typed" | "deleted" | "condition">;
  readonly write: (write: Write) => Promise<WriteOutcome>;
  /** The queue, shared by all loads of an agent, in which their slices take turns. */
  readonly writeQueue: LimitFunction;
  readonly limits: BulkLimits;
  readonly onError: OnError;
}

/** The progress of a load, which counts only committed rows. */
export interface BulkProgress {
  /** All lines up to this one are written or rejected, so a repeated load can start after it. */
  committedLines: number;
  rowsRead: number;
  rowsChanged: number;
  /** The number of transactions with changes, and the sequence number ("version") of the last. */
  versions: number;
  lastVersion: number | null;
}

const TRANSIENT_ERRORS: ReadonlySet<ErrorCode> = new Set<ErrorCode>(["too-many", "store-busy"]);

interface NumberedRow {
  readonly line: number;
  readonly write: RowWrite;
}

export class BulkLoad {
  readonly progress: BulkProgress = { committedLines: 0, rowsRead: 0, rowsChanged: 0, versions: 0, lastVersion: null };
  readonly #options: BulkLoadOptions;
  readonly #rejected: RejectedLines;
  #slice: NumberedRow[] = [];
  #sliceBytes = 0;
  /** The number of the last line that was read or rejected. */
  #lastLine = 0;

  constructor(options: BulkLoadOptions) {
    this.#options = options;
    this.#rejected = new RejectedLines(options.limits.rejectedMax);
  }

  /** The lines that were left out; none unless the load continues after errors. */
  get rejected(): Rejected {
    return this.#rejected.report();
  }

  /**
   * Loads the whole stream. Throws the first error that ends the load, with `line`, and `column` or `field` if known,
   * in its details. `progress` is valid then, too.
   */
  async run(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const { lineBytesMax } = this.#options.limits;
    try {
      for await (const lines of linesOf(chunks, lineBytesMax, (error) => this.#skipLineOrThrow(error))) {
        for (const { number, bytes } of lines) await this.#addLine(number, bytes);
      }
    } catch (thrown) {
      const error = asAppError(thrown);
      if (LINE_ERRORS.has(error.code)) await this.#commitSlice(); // The lines before the invalid one are valid.
      throw error;
    }
    await this.#commitSlice();
    this.progress.committedLines = this.#lastLine;
  }

  async #addLine(line: number, bytes: Uint8Array): Promise<void> {
    let values;
    try {
      values = readObjectLine(bytes);
    } catch (thrown) {
      return this.#skipLineOrThrow(atLine(line, asAppError(thrown)));
    }
    this.#lastLine = line;
    // A blank line has no values.
    if (values === undefined) return;
    const { table, row, limits } = this.#options;
    this.#slice.push({ line, write: { table, values, ...row } });
    this.#sliceBytes += bytes.length;
    if (this.#slice.length >= limits.sliceRowsMax || this.#sliceBytes >= limits.sliceBytesMax)
      await this.#commitSlice();
  }

  /**
   * Writes the current slice. If it has an invalid row and the load continues after errors, the rows are retried
   * singly.
   */
  async #commitSlice(): Promise<void> {
    const slice = this.#slice;
    this.#slice = [];
    this.#sliceBytes = 0;
    if (slice.length === 0) return;
    if (this.#options.onError === "stop") return this.#writeBisecting(slice);
    const error = await this.#tryTransaction(slice);
    if (error === undefined) return;
    if (!LINE_ERRORS.has(error.code)) throw error;
    await this.#writeIndividually(slice);
  }

  /**
   * Gives each row its own write, which can fail without affecting the others. The writes are submitted together and in
   * order, so that the agent can group them into one commit to disk.
   */
  async #writeIndividually(rows: readonly NumberedRow[]): Promise<void> {
    const { write, writeQueue } = this.#options;
    const outcomes = await writeQueue(async () => {
      return Promise.all(rows.map(async (row) => write({ kind: "rows", rows: [row.write] }).catch(failedOutcome)));
    });
    for (const [i, row] of rows.entries()) {
      const outcome = outcomes[i];
      if (outcome?.ok === true) this.#recordProgress([row], outcome);
      else if (outcome !== undefined && LINE_ERRORS.has(outcome.error.code)) {
        this.#skipLineOrThrow(atLine(row.line, outcome.error, row.write));
      } else {
        // The error is not this line's fault, so retry from here. The later rows are written again too, since one of
        // them may be a later state of the same object.
        return this.#writeBisecting(rows.slice(i));
      }
    }
  }

  /**
   * Writes rows as one transaction. If that is rejected, it bisects them until each invalid row is alone, which takes a
   * few short writes. A row is reported only after it has failed on its own, because another client's write may have
   * changed the outcome in between.
   */
  async #writeBisecting(rows: readonly NumberedRow[]): Promise<void> {
    const error = await this.#tryTransaction(rows);
    if (error === undefined) return;
    if (!LINE_ERRORS.has(error.code)) throw error;
    const [first] = rows;
    if (first !== undefined && rows.length === 1) return this.#skipLineOrThrow(atLine(first.line, error, first.write));
    const middle = Math.floor(rows.length / 2);
    await this.#writeBisecting(rows.slice(0, middle));
    await this.#writeBisecting(rows.slice(middle));
  }

  /** Leaves a line out, or ends the load with its error. */
  #skipLineOrThrow(error: AppError): void {
    if (this.#options.onError === "stop") throw error;
    this.#rejected.add(error);
    this.#lastLine = Math.max(this.#lastLine, Number(error.details["line"]));
  }

  /** Writes one transaction. Returns undefined on success, and the error if nothing was written. */
  async #tryTransaction(slice: readonly NumberedRow[]): Promise<AppError | undefined> {
    const { write, writeQueue, limits } = this.#options;
    const rows = slice.map((it) => it.write);
    for (let retries = 0; ; retries++) {
      const outcome = await writeQueue(async () => write({ kind: "rows", rows }).catch(failedOutcome));
      if (outcome.ok) {
        this.#recordProgress(slice, outcome);
        return undefined;
      }
      const mayRetry = TRANSIENT_ERRORS.has(outcome.error.code) && retries < limits.retriesMax;
      if (!mayRetry) return outcome.error;
      await new Promise((resolve) => setTimeout(resolve, limits.retryAfterMs));
    }
  }

  /** Adds a committed transaction to the progress. `change` is undefined if the transaction changed no rows. */
  #recordProgress(written: readonly NumberedRow[], { change, rows }: Extract<WriteOutcome, { ok: true }>): void {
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
