/**
 * Tracks how stale the agent at the other end of a link says that its replica is, that is, how far it may lag behind
 * its own region. This adds to the age of responses. It is kept separate from the link's own age, which decides when an
 * unreachable region's machines are dropped.
 */
import type { AgentStatus } from "../wire/messages.js";

/**
 * `sinceMs` advances only in steps of at least this size, because each change makes the view rebuild all of the
 * region's apps.
 */
const STEP_MIN_MS = 5000;
/** A margin for slow requests, after which the same moment appears to be slightly earlier. */
const JITTER_MS = 1000;

export class Staleness {
  /**
   * Set while the replica may lack changes, to the time up to which it is complete. It survives a failure of the link.
   */
  sinceMs: number | undefined;

  /** How far behind the replica is, or 0 if it is current. */
  msAt(nowMs: number): number {
    return this.sinceMs === undefined ? 0 : Math.max(1, Math.ceil(nowMs - this.sinceMs));
  }

  /** Processes the response to a request that was sent at `sentMs`. Returns whether `sinceMs` has changed. */
  take(sentMs: number, { stale_ms: staleMs }: AgentStatus): boolean {
    const before = this.sinceMs;
    if (staleMs === undefined) {
      this.sinceMs = undefined;
      return before !== undefined;
    }
    const reported = sentMs - staleMs;
    if (before !== undefined) {
      const isSmallAdvance = reported >= before && reported - before <= STEP_MIN_MS + JITTER_MS;
      if (isSmallAdvance) return false;
    }
    this.sinceMs = reported - JITTER_MS;
    return true;
  }
}
