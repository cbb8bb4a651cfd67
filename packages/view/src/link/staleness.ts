/** How stale a link's agent has said that its copy is. That is kept apart from the link's own age, which decides when machines go. */
import type { AgentStatus } from "../wire/messages.js";

/** Ages grow from the time that was last taken. Each new one makes the view compose all apps of the region again. */
const RETAKEN_AFTER_MS = 5000;
/** The same time seems a little earlier after a slow question. */
const JITTER_MS = 1000;

export class Staleness {
  /** Set while the copy may lack changes: it has all that are older than this time. It outlasts a failure of the link. */
  sinceMs: number | undefined;

  /** 0 for a current copy. */
  msAt(nowMs: number): number {
    return this.sinceMs === undefined ? 0 : Math.max(1, Math.ceil(nowMs - this.sinceMs));
  }

  /** Takes the answer to a question of this time. Returns whether `sinceMs` has changed. */
  take(sentMs: number, { stale_ms: staleMs }: AgentStatus): boolean {
    const [before, now] = [this.sinceMs, staleMs === undefined ? undefined : sentMs - staleMs];
    if (before !== undefined && now !== undefined && now >= before && now - before <= RETAKEN_AFTER_MS + JITTER_MS)
      return false;
    this.sinceMs = now === undefined ? undefined : now - JITTER_MS;
    return now !== before;
  }
}
