/**
 * Rate-limits the transactions that record outages for the fleet's timeline. It is a token bucket that holds 20 writes,
 * and regains one every 30 s. Instead of counting tokens, it stores when the bucket will be full again: each write
 * moves that time 30 s further away, and a token is left as long as it is at most 19 × 30 s away.
 */
import { OUTAGE_LIMITS } from "./outages.js";

export class OutageRateLimit {
  /** When a full burst will be allowed again. */
  #refilledAtMs = -Infinity;

  allows(nowMs: number): boolean {
    return this.#refilledAtMs - nowMs <= (OUTAGE_LIMITS.writesAtOnce - 1) * OUTAGE_LIMITS.writeEveryMs;
  }

  spend(nowMs: number): void {
    this.#refilledAtMs = Math.max(this.#refilledAtMs, nowMs) + OUTAGE_LIMITS.writeEveryMs;
  }
}
