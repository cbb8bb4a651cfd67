/**
 * The lines that are waiting for one client of a live query (a SQL subscription) to read them. The queue has limits, so
 * that a slow client cannot fill the agent's memory. There are two exceptions:
 *
 * - The first batch is always accepted, even if it exceeds the limits on its own.
 * - The changes from one full rerun of the query do not count. They arrive faster than any client can read, and the
 *   query's own limits bound them. A second rerun does count, unless the client has emptied the queue meanwhile.
 */

export interface QueueLimits {
  readonly clientLinesMax: number;
  readonly clientBytesMax: number;
}

export class LineQueue {
  readonly #limits: QueueLimits;
  #batches: string[] = [];
  #countedLines = 0;
  #countedBytes = 0;
  /** The number of the rerun whose changes do not count. */
  #exemptRun: number | undefined;

  constructor(limits: QueueLimits) {
    this.#limits = limits;
  }

  get isEmpty(): boolean {
    return this.#batches.length === 0;
  }

  get countedLines(): number {
    return this.#countedLines;
  }

  /** Returns false if the batch does not fit. `run` is the number of the rerun that has produced it, if any. */
  tryAdd(lines: string, count: number, bytes: number, run: number | undefined): boolean {
    this.#exemptRun ??= run;
    const isExempt = run !== undefined && run === this.#exemptRun;
    if (!isExempt) {
      const { clientLinesMax, clientBytesMax } = this.#limits;
      const isFull = this.#countedLines + count > clientLinesMax || this.#countedBytes + bytes > clientBytesMax;
      if (isFull && this.#countedLines > 0) return false;
      this.#countedLines += count;
      this.#countedBytes += bytes;
    }
    this.#batches.push(lines);
    return true;
  }

  addUncounted(line: string): void {
    this.#batches.push(line);
  }

  takeAll(): string {
    const lines = this.#batches.join("");
    this.clear();
    return lines;
  }

  clear(): void {
    this.#batches = [];
    this.#exemptRun = undefined;
    this.#countedLines = 0;
    this.#countedBytes = 0;
  }
}
