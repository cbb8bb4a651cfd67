/**
 * Passes inputs to the agent at once, unless another connection holds the write lock. Then inputs wait here in order, and the
 * main thread goes on with reads; inside SQLite the whole thread would block.
 */

/** After this time inputs go on, and SQLite itself waits for the lock and reports a timeout. */
const HELD_MS_MAX = 500;
const WAITING_MAX = 10_000;
/** Waiting inputs are processed in slices of this length, with other events in between. */
const SLICE_MS = 2;

export class PausableQueue<Input> {
  readonly #take: (input: Input) => void;
  readonly #monotonicMs: () => number;
  readonly #waiting: Input[] = [];
  #held: NodeJS.Timeout | undefined;
  #onFull: (() => void) | undefined;

  /** `monotonicMs` measures the slices. */
  constructor(take: (input: Input) => void, monotonicMs: () => number) {
    this.#take = take;
    this.#monotonicMs = monotonicMs;
  }

  get isHeld(): boolean {
    return this.#held !== undefined || this.#onFull !== undefined;
  }

  give(input: Input): void {
    if (!this.isHeld && this.#waiting.length === 0) return this.#take(input);
    this.#waiting.push(input);
    if (this.#waiting.length < WAITING_MAX) return;
    this.#onFull?.();
    this.#release();
  }

  /**
   * Makes inputs wait, however long, until the returned function is called. Its input goes before them.
   * `onFull` asks for the end, because too many inputs wait. One caller at a time.
   */
  reserve(onFull: () => void): (first?: Input) => void {
    this.#onFull = onFull;
    return (first) => {
      if (first !== undefined) this.#take(first);
      this.#onFull = undefined;
      this.#takeSlice();
    };
  }

  /** Makes inputs wait until the returned function is called. An earlier hold ends. */
  hold(): () => void {
    this.#release();
    const held = setTimeout(() => this.#release(), HELD_MS_MAX);
    this.#held = held;
    return () => (this.#held === held ? this.#release() : undefined);
  }

  /** Processes all waiting inputs at once. */
  empty(): void {
    clearTimeout(this.#held);
    this.#held = undefined;
    for (const input of this.#waiting.splice(0)) this.#take(input);
  }

  #release(): void {
    if (this.#held === undefined) return;
    clearTimeout(this.#held);
    this.#held = undefined;
    this.#takeSlice();
  }

  #takeSlice(): void {
    const until = this.#monotonicMs() + SLICE_MS;
    while (!this.isHeld && this.#monotonicMs() < until) {
      const input = this.#waiting.shift();
      if (input === undefined) return;
      this.#take(input);
    }
    if (!this.isHeld) setImmediate(() => this.#takeSlice());
  }
}
