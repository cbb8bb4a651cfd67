/**
 * A token bucket that limits how fast this member pushes its own changes to its peers. Over the limit, writes still
 * succeed, but peers are told only the latest transaction number, and fetch the current rows themselves. Rows that have
 * been overwritten in the meantime are never sent. A write storm therefore costs only as much as the distinct rows that
 * it changed, and does not delay other writers.
 */
import type { Now } from "@patina/base";

export class RateLimit {
  readonly #bytesPerSecond: number;
  readonly #burstBytes: number;
  #left: number;
  #atMs: number | undefined;
  #isOver = false;

  constructor(bytesPerSecond: number, burstBytes: number) {
    this.#bytesPerSecond = bytesPerSecond;
    this.#burstBytes = burstBytes;
    this.#left = burstBytes;
  }

  /**
   * Takes `bytes` from the bucket and returns true if they may be sent. Once empty, the bucket refuses everything until
   * it is half full.
   */
  spend(bytes: number, now: Now): boolean {
    const seconds = (now.monotonicMs - (this.#atMs ?? now.monotonicMs)) / 1000;
    this.#atMs = now.monotonicMs;
    this.#left = Math.min(this.#burstBytes, this.#left + seconds * this.#bytesPerSecond);
    // A batch that is larger than the whole bucket may be sent when the bucket is full. The balance then goes negative.
    const hasEnough = this.#left >= Math.min(bytes, this.#burstBytes);
    const isStillRefilling = this.#isOver && this.#left < this.#burstBytes / 2;
    this.#isOver = !hasEnough || isStillRefilling;
    if (this.#isOver) return false;
    this.#left -= bytes;
    return true;
  }
}
