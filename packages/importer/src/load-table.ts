/**
 * Sends the rows of an import to an agent, and reports progress and rejected rows. It sends one batch per request and
 * one request at a time, so a file of any size needs only the memory of one batch. If the agent fails during a batch,
 * the batch is sent again, possibly to another agent. This is safe because writing the same row twice changes nothing.
 */
import { defaultApiLimits, type LoadResult, type PatinaClient, type RejectedLine } from "@patina/api";
import { AppError, asAppError, type ErrorCode } from "@patina/base";
import { describeRejection, positionInFile } from "./rejected-rows.ts";
import { errorAtPosition, type SourceLine } from "./source.ts";

/**
 * The size of one request. A batch takes well under a second, which bounds the wait when the user stops the import. It
 * has no more rows than a response can list as rejected.
 */
const BATCH_ROWS = defaultApiLimits.bulk.rejectedMax;
const BATCH_BYTES = 1 << 20;
/** How often a failed batch is sent again, and the pause before each attempt. */
const RETRIES_MAX = 10;
const RETRY_AFTER_MS = 500;

const TEMPORARY_ERRORS: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  "agent-unreachable",
  "not-ready",
  "store-busy",
  "store-failed",
  "too-many",
]);

export interface LoadState {
  /** All rows up to this line of the source are imported or rejected. */
  readonly line: number;
  /** Set if `line` counts the objects of a JSON document instead of lines. */
  readonly countsObjects?: boolean;
  readonly read: number;
  readonly changed: number;
  readonly rejected: number;
}

/** Receives a rejected row. `source` is the row's original text, and the error's line number refers to the file. */
export type OnRejected = (error: RejectedLine, source: Uint8Array) => void;

export interface LoadOptions {
  readonly table: string;
  readonly lines: AsyncIterable<readonly SourceLine[]>;
  /** Lines up to this number were imported before, and are skipped. */
  readonly skip: number;
  /** Set for rows from another SQLite database, whose values must be stored without conversion. */
  readonly types?: "sqlite";
  /** Finds an agent that answers. */
  readonly connect: () => Promise<PatinaClient>;
  readonly isStopped: () => boolean;
  readonly onProgress: (state: LoadState) => void;
  /** If given, invalid rows are reported here and skipped. Otherwise the first invalid row aborts the import. */
  readonly onRejected?: OnRejected;
}

/**
 * Imports rows until the input ends or `isStopped` returns true. Throws the first error, after `onProgress` has
 * reported the rows that were imported before it.
 */
export async function loadTable(options: LoadOptions): Promise<LoadState> {
  const loading = new TableLoad(options, await options.connect());
  try {
    for await (const lines of options.lines) {
      for (const line of lines) if (line.number > options.skip) await loading.take(line);
      if (options.isStopped()) return loading.state;
    }
  } catch (thrown) {
    if (options.isStopped()) return loading.state; // Stopping closes the input, which can cause this error.
    // If reading failed, import the rows read so far. If a request failed, the batch is empty, and nothing is sent.
    await loading.send();
    throw thrown;
  }
  await loading.send();
  return loading.state;
}

class TableLoad {
  readonly #options: LoadOptions;
  #client: PatinaClient;
  #batch: SourceLine[] = [];
  #batchBytes = 0;
  #state: LoadState;

  constructor(options: LoadOptions, client: PatinaClient) {
    this.#options = options;
    this.#client = client;
    this.#state = { line: options.skip, read: 0, changed: 0, rejected: 0 };
  }

  get state(): LoadState {
    return this.#state;
  }

  get #stopsAtInvalidRow(): boolean {
    return this.#options.onRejected === undefined;
  }

  /** Adds a row to the batch, and sends the batch once it is full. */
  async take(line: SourceLine): Promise<void> {
    if (this.#options.isStopped()) return;
    // An unreadable row (`problem`) either aborts the import, or joins the batch to be reported as rejected.
    if (line.problem !== undefined && this.#stopsAtInvalidRow) throw line.problem;
    this.#batch.push(line);
    // The batch holds each row both as JSON and as its original text. Count the longer form, plus a line feed.
    this.#batchBytes += Math.max(line.bytes.length, line.source.length) + 1;
    if (this.#batch.length >= BATCH_ROWS || this.#batchBytes >= BATCH_BYTES) await this.send();
  }

  async send(): Promise<void> {
    const batch = this.#batch;
    this.#batch = [];
    this.#batchBytes = 0;
    if (batch.length === 0) return;
    const lineFeed = Buffer.from("\n");
    // `bytes` is the row as JSON, or empty if it is unreadable. Line n of the request is always row n of the batch.
    const text = Buffer.concat(batch.flatMap(({ bytes }) => [bytes, lineFeed]));
    let result: LoadResult;
    try {
      result = await this.#sendWithRetries(text);
    } catch (thrown) {
      const error = asAppError(thrown);
      // When invalid rows are being skipped, the error does not say which rows those were. No progress is recorded
      // then, so that a resumed import repeats the whole batch.
      if (this.#stopsAtInvalidRow) this.#recordProgress(batch, committedBefore(error));
      // Translate the agent's line number within the request to a position in the file.
      const { line } = error.details;
      const row = batch[Number(line) - 1];
      throw row === undefined ? error : errorAtPosition(positionInFile(row, error.details["field"]), error);
    }
    const rejected = this.#reportRejectedRows(batch, result.rejected ?? []);
    this.#recordProgress(batch, result, rejected);
  }

  /** Reports the rows that the agent refused, and those that could not be read here. Returns their number. */
  #reportRejectedRows(batch: readonly SourceLine[], refused: readonly RejectedLine[]): number {
    const byLine = new Map(refused.map((it) => [it.line, it]));
    let count = 0;
    batch.forEach((row, i) => {
      const rejection = describeRejection(row, byLine.get(i + 1));
      if (rejection === undefined) return;
      count++;
      this.#options.onRejected?.(rejection, row.source);
    });
    return count;
  }

  /** Adds the committed part of a batch to the totals, and reports the progress. */
  #recordProgress(batch: readonly SourceLine[], done: Omit<LoadResult, "versions">, rejected = 0): void {
    this.#state = {
      line: batch[done.committed_lines - 1]?.number ?? this.#state.line,
      countsObjects: batch[0]?.place !== undefined, // Only the objects of a JSON document have a `place`.
      read: this.#state.read + done.rows_read,
      changed: this.#state.changed + done.rows_changed,
      rejected: this.#state.rejected + rejected,
    };
    this.#options.onProgress(this.#state);
  }

  async #sendWithRetries(text: Uint8Array): Promise<LoadResult> {
    const onError = this.#stopsAtInvalidRow ? "stop" : "continue";
    for (let retries = 0; ; retries++) {
      try {
        return await this.#client.load(this.#options.table, text, onError, this.#options.types);
      } catch (thrown) {
        const isTemporary = thrown instanceof AppError && TEMPORARY_ERRORS.has(thrown.code);
        if (!isTemporary || retries >= RETRIES_MAX || this.#options.isStopped()) throw thrown;
        await new Promise((resolve) => setTimeout(resolve, RETRY_AFTER_MS));
        this.#client = await this.#options.connect().catch(() => this.#client);
      }
    }
  }
}

/** Reads from an agent's error how much of the batch was committed before the failure. */
function committedBefore({ details }: AppError): Omit<LoadResult, "versions"> {
  const { committed_lines: lines = 0, rows_read: read = 0, rows_changed: changed = 0 } = details;
  return { committed_lines: Number(lines), rows_read: Number(read), rows_changed: Number(changed) };
}
