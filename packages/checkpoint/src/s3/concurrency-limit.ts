/**
 * Limits how many operations on an S3 store run at once. Further operations wait in a queue, in order. The queue is
 * limited too, so that a stalled server causes errors instead of unlimited memory use.
 */
import { AppError } from "@patina/base";

export class ConcurrencyLimit {
  readonly #runningMax: number;
  readonly #waitingMax: number;
  readonly #waiting: (() => void)[] = [];
  #running = 0;

  constructor(runningMax: number, waitingMax: number) {
    this.#runningMax = runningMax;
    this.#waitingMax = waitingMax;
  }

  /** Throws `too-many` when the queue is full. */
  async run<T>(work: () => Promise<T>): Promise<T> {
    await this.#enter();
    try {
      return await work();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#running--;
      else next(); // The slot passes to the next in line, so that no new operation can take it.
    }
  }

  async #enter(): Promise<void> {
    if (this.#running < this.#runningMax) {
      this.#running++;
      return;
    }
    if (this.#waiting.length >= this.#waitingMax) {
      throw new AppError("too-many", `${this.#waitingMax} operations are already waiting for the object store`, {
        hint: "Retry later.",
      });
    }
    await new Promise<void>((resolve) => void this.#waiting.push(resolve));
  }
}
