/**
 * The stream of NDJSON lines for one client of a live query (a SQL subscription), which the HTTP route reads and sends.
 * The client first fetches the query's rows at its own speed, and then receives the changes that have been queued for
 * it:
 *
 *   head ──► rows (pulled, until the last) ──► changes (pushed, bounded) ──► end
 *
 * This is a class instead of a generator function, because a generator that is awaiting a promise ignores `return()`
 * until the promise settles, and most clients disconnect during such a wait.
 */
import type { LiveFailure } from "./protocol.js";

export interface ClientBounds {
  readonly clientLinesMax: number;
  readonly clientBytesMax: number;
  readonly keepAliveMs: number;
}

export interface RowsChunk {
  readonly lines: string;
  readonly isLast: boolean;
}

export interface ClientParts {
  /** The lines to send first. */
  readonly head: string;
  /**
   * Fetches the next chunk of rows, or returns undefined if the query has ended. It is absent if the client needs no
   * rows.
   */
  readonly fetchRows: (() => Promise<RowsChunk | undefined>) | undefined;
  /** Whether error lines omit `code` and `hint`, which Corrosion's clients cannot parse. */
  readonly hasBareErrors: boolean;
  readonly isMarked?: boolean;
  /** Is called once, when the client disconnects or falls too far behind, or its query ends. */
  readonly onGone: () => void;
}

/**
 * Is sent on an idle stream. Every client accepts a space before the next JSON line, whereas Corrosion's clients fail
 * on an empty line or an unknown event.
 */
const KEEP_ALIVE = " ";

export class LiveClient implements AsyncGenerator<string, void, void> {
  /** Whether the client has asked for `mark` lines, which say when its rows are consistent; see `marks.ts`. */
  readonly isMarked: boolean;
  readonly #bounds: ClientBounds;
  readonly #onGone: () => void;
  readonly #hasBareErrors: boolean;
  readonly #keepAlive: NodeJS.Timeout;
  /** Undefined once no rows remain to be fetched. */
  #fetchRows: ClientParts["fetchRows"];
  #waiting: string[] = [];
  #waitingLines = 0;
  #waitingBytes = 0;
  /**
   * The one full rerun whose queued changes are exempt from the limits. It is reset when the client empties the queue.
   */
  #uncountedRun: number | undefined;
  #isOver = false;
  /** Resumes the `next` that is waiting for lines. It is set only during such a wait, when the stream is idle. */
  #wake: (() => void) | undefined;
  /** The result of the latest `next`. Each call is chained to it, so that concurrent calls get their lines in order. */
  #lastRead: Promise<string | undefined> = Promise.resolve(undefined);
  #head: string;

  constructor(bounds: ClientBounds, { head, fetchRows, hasBareErrors, isMarked = false, onGone }: ClientParts) {
    this.isMarked = isMarked;
    this.#bounds = bounds;
    this.#onGone = onGone;
    this.#hasBareErrors = hasBareErrors;
    this.#fetchRows = fetchRows;
    this.#head = head;
    this.#keepAlive = setInterval(() => {
      if (this.#wake !== undefined) this.push(KEEP_ALIVE, 0, 0);
    }, bounds.keepAliveMs);
  }

  /** True while rows remain to be fetched. */
  get hasRows(): boolean {
    return this.#fetchRows !== undefined;
  }

  /**
   * Queues change lines. If too many are queued, they are dropped, and the stream ends with an error. The changes from
   * one full rerun of the query, numbered `run`, do not count: they arrive faster than any client can read, and the
   * query's own limits bound them.
   */
  push(lines: string, count: number, bytes: number, run?: number): void {
    if (this.#isOver) return;
    this.#uncountedRun ??= run;
    if (run === undefined || run !== this.#uncountedRun) {
      const { clientLinesMax, clientBytesMax } = this.#bounds;
      const isFull = this.#waitingLines + count > clientLinesMax || this.#waitingBytes + bytes > clientBytesMax;
      // The first batch is always accepted, even if it exceeds the limits on its own.
      if (isFull && this.#waitingLines > 0) {
        const message = `lagged: ${this.#waitingLines} changes are already waiting for this client; subscribe again and read faster`;
        this.#forgetAll();
        return this.fail({ code: "too-many", message });
      }
      this.#waitingLines += count;
      this.#waitingBytes += bytes;
    }
    this.#waiting.push(lines);
    this.#keepAlive.refresh();
    this.#wakeUp();
  }

  /**
   * Ends the stream with an error line after the queued changes. If the client has not received all rows yet, the
   * changes are useless to it, and are dropped.
   */
  fail({ code, message, hint }: Pick<LiveFailure, "code" | "message"> & { readonly hint?: string | undefined }): void {
    if (this.#isOver) return;
    if (this.hasRows) this.#forgetAll();
    this.#waiting.push(
      `${JSON.stringify(this.#hasBareErrors ? { error: message } : { error: message, code, hint })}\n`,
    );
    this.#leave();
  }

  async next(): Promise<IteratorResult<string, void>> {
    this.#lastRead = this.#lastRead.then(() => this.#take());
    const lines = await this.#lastRead;
    return lines === undefined ? { done: true, value: undefined } : { done: false, value: lines };
  }

  /** Ends the stream, and a waiting `next` with it. */
  return(): Promise<IteratorResult<string, void>> {
    this.#forgetAll();
    this.#leave();
    return Promise.resolve({ done: true, value: undefined });
  }

  async throw(thrown: unknown): Promise<IteratorResult<string, void>> {
    await this.return();
    throw thrown;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  /** Waits for the next lines to send. Returns undefined at the end of the stream. */
  async #take(): Promise<string | undefined> {
    for (;;) {
      if (this.#head !== "") {
        const head = this.#head;
        this.#head = "";
        return head;
      }
      const rows = await this.#takeRows();
      if (rows !== undefined) return rows;
      if (this.#waiting.length > 0) return this.#takeWaiting();
      if (this.#isOver) return undefined;
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  async #takeRows(): Promise<string | undefined> {
    const chunk = await this.#fetchRows?.();
    if (!this.hasRows) return undefined; // All rows are sent, or the client has left meanwhile.
    if (chunk === undefined || chunk.isLast) this.#fetchRows = undefined;
    return chunk?.lines;
  }

  #takeWaiting(): string {
    const lines = this.#waiting.join("");
    this.#waiting = [];
    this.#uncountedRun = undefined;
    this.#waitingLines = 0;
    this.#waitingBytes = 0;
    return lines;
  }

  #forgetAll(): void {
    this.#head = "";
    this.#waiting = [];
    this.#fetchRows = undefined;
  }

  #leave(): void {
    if (this.#isOver) return;
    this.#isOver = true;
    clearInterval(this.#keepAlive);
    this.#onGone();
    this.#wakeUp();
  }

  #wakeUp(): void {
    this.#wake?.();
    this.#wake = undefined;
  }
}
