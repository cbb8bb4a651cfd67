/**
 * Limits how often a stale worker connects to its peers to borrow from them. If a whole region is overloaded, all its
 * workers are stale, and none can lend. Unlimited TLS handshakes would then keep the region from recovering.
 */

/** So many connections may be opened at once, which normally finds a lender without delay. */
const DIAL_BURST = 8;
/** The pause grows with the region, so that all its workers together open about four connections per second. */
const PAUSE_PER_PEER_MS = 250;
/** Even in a large region, a worker soon finds a peer that has recovered. */
const DIAL_PAUSE_MAX_MS = 10_000;

export class DialBudget {
  #refilledAtMs = -Infinity;

  /** Returns whether a connection may be opened now, and counts it if so. */
  take(peers: number, nowMs: number): boolean {
    const pauseMs = Math.min(DIAL_PAUSE_MAX_MS, peers * PAUSE_PER_PEER_MS);
    const refilledAtMs = Math.max(this.#refilledAtMs, nowMs) + pauseMs;
    if (refilledAtMs - nowMs > DIAL_BURST * pauseMs) return false;
    this.#refilledAtMs = refilledAtMs;
    return true;
  }
}
