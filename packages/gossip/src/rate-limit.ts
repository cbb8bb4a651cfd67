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
  #availableBytes: number;
  #refilledAtMs: number | undefined;
  #isThrottling = false;

  constructor(bytesPerSecond: number, burstBytes: number) {
    this.#bytesPerSecond = bytesPerSecond;
    this.#burstBytes = burstBytes;
    this.#availableBytes = burstBytes;
  }

  /**
   * Takes `bytes` from the bucket and returns true if they may be sent. After one refusal, the bucket refuses
   * everything while it is less than half full.
   */
  trySpend(bytes: number, now: Now): boolean {
    const seconds = (now.monotonicMs - (this.#refilledAtMs ?? now.monotonicMs)) / 1000;
    this.#refilledAtMs = now.monotonicMs;
    this.#availableBytes = Math.min(this.#burstBytes, this.#availableBytes + seconds * this.#bytesPerSecond);
    // A batch that is larger than the whole bucket may be sent when the bucket is full. The balance then goes negative.
    const hasEnough = this.#availableBytes >= Math.min(bytes, this.#burstBytes);
    const isStillRefilling = this.#isThrottling && this.#availableBytes < this.#burstBytes / 2;
    this.#isThrottling = !hasEnough || isStillRefilling;
    if (this.#isThrottling) return false;
    this.#availableBytes -= bytes;
    return true;
  }
}
