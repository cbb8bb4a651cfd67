/**
 * Decides whether a worker that has missed a restore may borrow from a stale peer. Its own replica has the reverted
 * data, so late lists are better, but only as a last resort, and only if they undo nothing that it may have served.
 */
import { TOLERATED_SETBACK_MS } from "../link/newer-cache.js";
import type { AgentStatus } from "../wire/messages.js";

/** A peer counts as reachable for this long after a response, which covers the longest pause before a redial. */
const REACHABLE_MS = 5000;

/** How new a lender's data is: it has all changes of `generation` up to `currentToMs`. */
interface Standing {
  readonly api: string;
  readonly generation: number;
  readonly currentToMs: number;
}

export class RestoredLenders {
  #newest: Standing | undefined;
  /** The peers whose last response was stale. It has at most one entry for each member. */
  readonly #stale = new Set<string>();
  #peerHeardMs: number | undefined;

  /** Whether a peer of a later generation has responded lately. This is assumed at first, so the peers get tried. */
  isPeerReachable(nowMs: number): boolean {
    this.#peerHeardMs ??= nowMs;
    return nowMs - this.#peerHeardMs < REACHABLE_MS;
  }

  /** Notes that a router has current lists of a later generation. */
  noteRouter(api: string, generation: number, nowMs: number): void {
    this.#note({ api, generation, currentToMs: nowMs });
  }

  /** Notes the response of a peer of a later generation, and returns whether that peer may lend. */
  admit(api: string, status: AgentStatus, nowMs: number): boolean {
    const { generation, stale_ms: staleMs } = status;
    const wasStale = this.#stale.delete(api);
    if (staleMs !== undefined) this.#stale.add(api);
    this.#peerHeardMs = nowMs;
    // Routers and switched workers still prefer their old lists to such a peer's.
    if (status.settling === true || status.awaited !== undefined) return false;
    const isNewest = this.#note({ api, generation, currentToMs: nowMs - (staleMs ?? 0) });
    // A peer's first stale response is refused, so that the link tries the other peers first. One may be current.
    return staleMs === undefined || (wasStale && isNewest);
  }

  /** Returns whether the lender's data is about as new as the newest so far. */
  #note(standing: Standing): boolean {
    const newest = this.#newest ?? standing;
    if (standing.generation < newest.generation) return false;
    const leadMs = standing.generation > newest.generation ? Infinity : standing.currentToMs - newest.currentToMs;
    if (leadMs >= 0) this.#newest = standing;
    return standing.api === newest.api || leadMs >= -TOLERATED_SETBACK_MS;
  }
}
