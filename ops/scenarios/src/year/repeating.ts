/** Work that a year repeats in the background, one round at a time. */
import { setTimeout as delay } from "node:timers/promises";

export class Repeating {
  readonly #ended: Promise<void>;
  #isStopped = false;

  constructor(pauseMs: number, round: () => Promise<void>) {
    this.#ended = (async () => {
      for (; !this.#isStopped; await delay(pauseMs)) await round();
    })();
  }

  /** Waits for the present round. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#ended;
  }
}
