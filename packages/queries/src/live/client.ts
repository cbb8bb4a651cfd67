/**
 * The stream of NDJSON lines for one client of a live query (a SQL subscription), which the HTTP route reads and sends.
 * The stream has three sections:
 *
 * 1. The `head`, which is known from the start, such as the line with the column names.
 * 2. The query's current rows. Each chunk is fetched only when the client is ready to read it.
 * 3. The changes, which `push` queues as they happen. If the client reads too slowly, the stream ends with an error.
 *
 * This is a class instead of a generator function, because a generator that is awaiting a promise ignores `return()`
 * until the promise settles, and most clients disconnect during such a wait.
 */
import { LineQueue, type QueueLimits } from "./line-queue.ts";
import type { LiveFailure } from "./protocol.ts";

export interface ClientBounds extends QueueLimits {
  readonly keepAliveMs: number;
}

export interface RowsChunk {
  readonly lines: string;
  readonly isLast: boolean;
}

export interface ClientOptions {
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
  /** Whether the client has asked for `mark` lines, which say when its rows equal the result at one commit. */
  readonly isMarked: boolean;
  readonly #queue: LineQueue;
  readonly #onGone: () => void;
  readonly #hasBareErrors: boolean;
  readonly #keepAlive: NodeJS.Timeout;
  /** Undefined once no rows remain to be fetched. */
  #fetchRows: ClientOptions["fetchRows"];
  /** Once this is true, nothing more is queued, but the queued lines can still be read. */
  #hasEnded = false;
  /** Resumes the `next` that is waiting for lines. It is set only during such a wait, when the stream is idle. */
  #resumeIdleRead: (() => void) | undefined;
  /** The result of the latest `next`. Each call is chained to it, so that concurrent calls get their lines in order. */
  #lastRead: Promise<string | undefined> = Promise.resolve(undefined);
  #unsentHead: string;

  constructor(bounds: ClientBounds, { head, fetchRows, hasBareErrors, isMarked = false, onGone }: ClientOptions) {
    this.isMarked = isMarked;
    this.#queue = new LineQueue(bounds);
    this.#onGone = onGone;
    this.#hasBareErrors = hasBareErrors;
    this.#fetchRows = fetchRows;
    this.#unsentHead = head;
    this.#keepAlive = setInterval(() => {
      const isIdle = this.#resumeIdleRead !== undefined;
      if (isIdle) this.push(KEEP_ALIVE, 0, 0);
    }, bounds.keepAliveMs);
  }

  /** True while rows remain to be fetched. */
  get hasRowsToFetch(): boolean {
    return this.#fetchRows !== undefined;
  }

  /**
   * Queues lines, whose `count` and `bytes` are charged to the queue's limits. If the queue is full, the stream ends
   * with an error. `run` is the number of the query's full rerun that has produced the lines, if any.
   */
  push(lines: string, count: number, bytes: number, run?: number): void {
    if (this.#hasEnded) return;
    if (!this.#queue.tryAdd(lines, count, bytes, run)) {
      const queued = this.#queue.countedLines;
      const message = `lagged: ${queued} changes are already waiting for this client; subscribe again and read faster`;
      this.#dropUnsent();
      return this.fail({ code: "too-many", message });
    }
    this.#keepAlive.refresh();
    this.#wakeUp();
  }

  /**
   * Ends the stream with an error line after the queued changes. If the client has not received all rows yet, the
   * changes are useless to it, and are dropped.
   */
  fail({ code, message, hint }: Pick<LiveFailure, "code" | "message"> & { readonly hint?: string | undefined }): void {
    if (this.#hasEnded) return;
    if (this.hasRowsToFetch) this.#dropUnsent();
    const errorLine = this.#hasBareErrors ? { error: message } : { error: message, code, hint };
    this.#queue.addUncounted(`${JSON.stringify(errorLine)}\n`);
    this.#end();
  }

  async next(): Promise<IteratorResult<string, void>> {
    this.#lastRead = this.#lastRead.then(() => this.#waitForLines());
    const lines = await this.#lastRead;
    return lines === undefined ? { done: true, value: undefined } : { done: false, value: lines };
  }

  /** Ends the stream, and a waiting `next` with it. */
  return(): Promise<IteratorResult<string, void>> {
    this.#dropUnsent();
    this.#end();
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
  async #waitForLines(): Promise<string | undefined> {
    for (;;) {
      if (this.#unsentHead !== "") {
        const head = this.#unsentHead;
        this.#unsentHead = "";
        return head;
      }
      const rows = await this.#takeRows();
      if (rows !== undefined) return rows;
      if (!this.#queue.isEmpty) return this.#queue.takeAll();
      if (this.#hasEnded) return undefined;
      await new Promise<void>((resolve) => (this.#resumeIdleRead = resolve));
    }
  }

  async #takeRows(): Promise<string | undefined> {
    const chunk = await this.#fetchRows?.();
    if (!this.hasRowsToFetch) return undefined; // All rows are sent, or the client has left meanwhile.
    if (chunk === undefined || chunk.isLast) this.#fetchRows = undefined;
    return chunk?.lines;
  }

  #dropUnsent(): void {
    this.#unsentHead = "";
    this.#queue.clear();
    this.#fetchRows = undefined;
  }

  #end(): void {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    clearInterval(this.#keepAlive);
    this.#onGone();
    this.#wakeUp();
  }

  #wakeUp(): void {
    this.#resumeIdleRead?.();
    this.#resumeIdleRead = undefined;
  }
}
