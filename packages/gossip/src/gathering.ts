/**
 * Decides whether changes wait for each other. A frame wakes its receiver, and a transaction writes the same few pages, whether it
 * has one change or ten. So a busy member sends, and applies, the changes of a few milliseconds together.
 */
import type { Now } from "@patina/base";
import type { GossipConfig } from "./config.js";

export class Gathering {
  readonly #config: GossipConfig;
  #windowBeganMs = -Infinity;
  #arrivals = 0;
  /** The last whole window was busy. */
  #wasBusy = false;
  #lastMs = -Infinity;

  constructor(config: GossipConfig) {
    this.#config = config;
  }

  /** Counts a frame or a commit with new changes. Returns whether they wait. After a pause they never do. */
  onArrival(now: Now): boolean {
    const { busyWindowMs, busyFromFrames, gatherMs } = this.#config;
    const windowMs = now.monotonicMs - this.#windowBeganMs;
    if (windowMs >= busyWindowMs) {
      this.#wasBusy = this.#arrivals / windowMs >= busyFromFrames / busyWindowMs;
      this.#windowBeganMs = now.monotonicMs;
      this.#arrivals = 0;
    }
    const waits = this.#wasBusy && now.monotonicMs - this.#lastMs < gatherMs;
    this.#arrivals++;
    this.#lastMs = now.monotonicMs;
    return waits;
  }
}
