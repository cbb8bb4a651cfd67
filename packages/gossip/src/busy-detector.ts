/**
 * Detects when changes arrive fast enough to be worth batching. A frame wakes its receiver, and a transaction writes
 * the same few pages, whether it has one change or ten. A busy member therefore collects changes for a few milliseconds
 * before it sends or applies them. Replication uses one instance for local commits, and another for received frames.
 */
import type { Now } from "@patina/base";
import type { GossipConfig } from "./config.ts";

export class BusyDetector {
  readonly #config: GossipConfig;
  #windowBeganMs = -Infinity;
  #arrivals = 0;
  /** Whether the arrival rate reached the threshold in the last complete window. */
  #wasBusy = false;
  #lastArrivalMs = -Infinity;

  constructor(config: GossipConfig) {
    this.#config = config;
  }

  /**
   * Counts a frame or a commit with new changes, and returns whether those changes should wait for a batch. The first
   * changes after a pause never wait.
   */
  onArrival(now: Now): boolean {
    const { busyWindowMs, busyFromFrames, gatherMs } = this.#config;
    const windowMs = now.monotonicMs - this.#windowBeganMs;
    if (windowMs >= busyWindowMs) {
      this.#wasBusy = this.#arrivals / windowMs >= busyFromFrames / busyWindowMs;
      this.#windowBeganMs = now.monotonicMs;
      this.#arrivals = 0;
    }
    const waits = this.#wasBusy && now.monotonicMs - this.#lastArrivalMs < gatherMs;
    this.#arrivals++;
    this.#lastArrivalMs = now.monotonicMs;
    return waits;
  }
}
