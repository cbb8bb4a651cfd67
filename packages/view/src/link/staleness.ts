/**
 * Tracks how far a remote agent's replica lags behind its own region, as that agent reports it. If the agent reports a
 * lag of 10 s at 12:00:40, its replica may lack the changes since 12:00:30. `sinceMs` keeps that time, less a margin.
 *
 * This lag is kept apart from the connection's lag, because only the latter decides when a region's machines expire.
 */
import type { AgentStatus } from "../wire/messages.ts";

/** The smallest step by which `sinceMs` advances. Each change is costly, as the region's cached apps are rebuilt. */
const STEP_MIN_MS = 5000;
/**
 * The margin by which `sinceMs` is set earlier than reported. The reported time is computed from when the request was
 * sent, so a slow request can turn 12:00:30 into 12:00:29.8. Without the margin, that would change `sinceMs`.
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
  update(sentMs: number, { stale_ms: staleMs }: AgentStatus): boolean {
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

/** Whether the stored time can stay. 12:00:30 is stored as 12:00:29, which covers reports from then to 12:00:35. */
function isCloseEnough(storedMs: number, reportedMs: number): boolean {
  return reportedMs >= storedMs && reportedMs - storedMs <= STEP_MIN_MS + JITTER_MS;
}
