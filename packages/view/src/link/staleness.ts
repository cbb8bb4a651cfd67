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
/**
 * `sinceMs` is set this much earlier than reported. A slow request makes the same moment appear slightly earlier, and
 * without the margin, that would count as a change.
 */
const JITTER_MS = 1000;

export class Staleness {
  /** The time since which the replica may lack changes, or undefined if it is current. It survives a link failure. */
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
    const reportedMs = sentMs - staleMs;
    if (before !== undefined && isCloseEnough(before, reportedMs)) return false;
    this.sinceMs = reportedMs - JITTER_MS;
    return true;
  }
}

/** For example, a report of 60 s is stored as 59 s. Further reports from 59 s to 65 s then change nothing. */
function isCloseEnough(storedMs: number, reportedMs: number): boolean {
  return reportedMs >= storedMs && reportedMs - storedMs <= STEP_MIN_MS + JITTER_MS;
}
