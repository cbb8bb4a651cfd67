/**
 * One client of a live query. It first fetches the rows at its own speed, then gets the changes that have been queued for it.
 *
 *   head ──► rows (pulled, until the last) ──► changes (pushed, bounded) ──► end
 *
 * This is a class instead of a generator function, because a generator that waits for a promise ignores `return()` until the
 * promise settles, and most clients leave while they wait.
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
  /** Returns the next of the rows that follow the head, or undefined when the query has ended. */
  readonly fetchRows: (() => Promise<RowsChunk | undefined>) | undefined;
  /** An error line has no other field, since Corrosion's clients cannot read it otherwise. */
  readonly hasBareErrors: boolean;
  readonly isMarked?: boolean;
  /** Called once: the client left, lagged too far behind, or its query ended. */
  readonly onGone: () => void;
}

/** JSON allows a space before the next line, so every client takes it. Corrosion's fail on an empty line and on an unknown event. */
const KEEP_ALIVE = " ";

export class LiveClient implements AsyncGenerator<string, void, void> {
  /** It has asked for marks. */
  readonly isMarked: boolean;
  readonly #bounds: ClientBounds;
  readonly #onGone: () => void;
  readonly #hasBareErrors: boolean;
  readonly #keepAlive: NodeJS.Timeout;
  #rows: ClientParts["fetchRows"];
  #waiting: string[] = [];
  #waitingLines = 0;
  #waitingBytes = 0;
  #uncountedRun: number | undefined;
  #isOver = false;
  #wake: (() => void) | undefined;
  #turn: Promise<string | undefined> = Promise.resolve(undefined);
  #head: string;

  constructor(bounds: ClientBounds, { head, fetchRows, hasBareErrors, isMarked = false, onGone }: ClientParts) {
    this.isMarked = isMarked;
    this.#bounds = bounds;
    this.#onGone = onGone;
    this.#hasBareErrors = hasBareErrors;
    this.#rows = fetchRows;
    this.#head = head;
    this.#keepAlive = setInterval(() => {
      if (this.#wake !== undefined) this.push(KEEP_ALIVE, 0, 0);
    }, bounds.keepAliveMs);
  }

  /** True while rows remain to be fetched. */
  get hasRows(): boolean {
    return this.#rows !== undefined;
  }

  /**
   * Queues changes. A client with too many queued changes loses them, and its stream ends with an error. Those of one whole `run` are
   * not counted: they come faster than any client reads, and the query's limits bound them.
   */
  push(lines: string, count: number, bytes: number, run?: number): void {
    if (this.#isOver) return;
    this.#uncountedRun ??= run;
    if (run === undefined || run !== this.#uncountedRun) {
      const { clientLinesMax, clientBytesMax } = this.#bounds;
      const isFull = this.#waitingLines + count > clientLinesMax || this.#waitingBytes + bytes > clientBytesMax;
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

  /** Ends the stream after the queued changes. A client that cannot get all rows has no use for changes, and gets none. */
  fail({ code, message, hint }: Pick<LiveFailure, "code" | "message"> & { readonly hint?: string | undefined }): void {
    if (this.#isOver) return;
    if (this.hasRows) this.#forgetAll();
    this.#waiting.push(
      `${JSON.stringify(this.#hasBareErrors ? { error: message } : { error: message, code, hint })}\n`,
    );
    this.#leave();
  }

  async next(): Promise<IteratorResult<string, void>> {
    this.#turn = this.#turn.then(() => this.#take());
    const lines = await this.#turn;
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
    const chunk = await this.#rows?.();
    if (!this.hasRows) return undefined; // All rows are sent, or the client has left meanwhile.
    if (chunk === undefined || chunk.isLast) this.#rows = undefined;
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
    this.#rows = undefined;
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
