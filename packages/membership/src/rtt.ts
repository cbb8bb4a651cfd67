/**
 * Estimates the round-trip time to one peer, from which the failure detector derives its ping timeout. Like TCP, it
 * keeps a smoothed average and its variation (Jacobson and Karels, 1988, with the gains of RFC 6298).
 */
import { assert } from "@patina/base";

const GAIN = 1 / 8;
const VARIATION_GAIN = 1 / 4;

export class Rtt {
  #smoothedMs: number | undefined;
  #variationMs = 0;

  /** Undefined for a peer that has never answered. */
  get smoothedMs(): number | undefined {
    return this.#smoothedMs;
  }

  sample(roundTripMs: number): void {
    assert(roundTripMs >= 0, "a round trip takes time");
    if (this.#smoothedMs === undefined) {
      this.#smoothedMs = roundTripMs;
      this.#variationMs = roundTripMs / 2;
      return;
    }
    this.#variationMs += VARIATION_GAIN * (Math.abs(this.#smoothedMs - roundTripMs) - this.#variationMs);
    this.#smoothedMs += GAIN * (roundTripMs - this.#smoothedMs);
  }

  /** How long to wait for a direct answer; `maxMs` for a peer that has never answered. */
  timeoutMs(minMs: number, maxMs: number): number {
    if (this.#smoothedMs === undefined) return maxMs;
    return Math.min(maxMs, Math.max(minMs, 3 * this.#smoothedMs + 4 * this.#variationMs));
  }
}
