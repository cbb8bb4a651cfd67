/**
 * Decides whether a worker that has missed a restore may borrow from a stale peer. Its own replica has the reverted
 * data, so late lists are better, but only as a last resort.
 */
import type { HighWaterMark } from "../link/standing.ts";
import type { AgentStatus } from "../wire/messages.ts";

/** A peer counts as reachable for this long after a response, which covers the longest pause before a redial. */
const REACHABLE_MS = 5000;

export class RestoredLenders {
  readonly #mark: HighWaterMark;
  /** For each peer that has responded, whether its last response was stale. */
  readonly #wasStale = new Map<string, boolean>();
  #peerHeardMs: number | undefined;

  constructor(mark: HighWaterMark) {
    this.#mark = mark;
  }

  /** Whether a peer of a later generation has responded lately. This is assumed at first, so the peers get tried. */
  isPeerReachable(nowMs: number): boolean {
    this.#peerHeardMs ??= nowMs;
    return nowMs - this.#peerHeardMs < REACHABLE_MS;
  }

  /** Notes the response of a peer of a later generation, and returns whether that peer may lend. */
  admit(api: string, status: AgentStatus, nowMs: number): boolean {
    const isStale = status.stale_ms !== undefined;
    const wasStale = this.#wasStale.get(api) === true;
    this.#wasStale.set(api, isStale);
    this.#peerHeardMs = nowMs;
    // Routers and switched workers still prefer their old lists to those of such a peer of 0.7.0.
    if (status.settling === true) return false;
    const isNewest = this.#mark.accept(this.#mark.standingOf(api, status, nowMs), nowMs);
    // If only a router has had newer lists, no peer is better. This one then supplies the apps that are not cached.
    const isBestPeer = isNewest || !this.#wasStale.has(this.#mark.standing?.api ?? "");
    // A peer's first stale response is refused, so that the link tries the other peers first. One may be current.
    return !isStale || (wasStale && isBestPeer);
  }
}
