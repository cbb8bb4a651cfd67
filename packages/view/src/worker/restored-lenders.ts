/**
 * Decides whether a worker that has missed a restore may borrow from a stale peer. Its own replica has the reverted
 * data, so late lists are better, but only as a last resort, and only if they undo nothing that it may have served.
 */
import { TOLERATED_SETBACK_MS } from "../link/newer-cache.ts";
import type { AgentStatus } from "../wire/messages.ts";

/** A peer counts as reachable for this long after a response, which covers the longest pause before a redial. */
const REACHABLE_MS = 5000;
/** The best peer keeps worse ones from lending for this long after its last response, which covers a restart. */
const BEST_PEER_MS = 30_000;

/** How new a lender's data is: it has all changes of `generation` up to `currentToMs`. */
interface Standing {
  readonly api: string;
  readonly generation: number;
  readonly currentToMs: number;
}

export class RestoredLenders {
  /** The newest data that any router or peer has offered, and that the worker may therefore have served. */
  #newest: Standing | undefined;
  /** The peer with the newest data, among those that have responded lately. */
  #bestPeer: { readonly standing: Standing; readonly heardMs: number } | undefined;
  /** The peers whose last response was stale. It has at most one entry for each member. */
  readonly #stale = new Map<string, Standing>();
  #peerHeardMs: number | undefined;

  /** Whether a peer of a later generation has responded lately. This is assumed at first, so the peers get tried. */
  isPeerReachable(nowMs: number): boolean {
    this.#peerHeardMs ??= nowMs;
    return nowMs - this.#peerHeardMs < REACHABLE_MS;
  }

  /** Notes that a router has current lists of a later generation. */
  noteRouter(api: string, generation: number, nowMs: number): void {
    this.#newest = newerOf({ api, generation, currentToMs: nowMs }, this.#newest);
  }

  /** Notes the response of a peer of a later generation, and returns whether that peer may lend. */
  admit(api: string, status: AgentStatus, nowMs: number): boolean {
    const { generation, stale_ms: staleMs } = status;
    const standing = { api, generation, currentToMs: nowMs - (staleMs ?? 0) };
    const wasStale = this.#stale.delete(api);
    if (staleMs !== undefined) this.#stale.set(api, standing);
    this.#peerHeardMs = nowMs;
    // Routers and switched workers still prefer their old lists to such a peer's.
    if (status.settling === true) return false;
    this.#newest = newerOf(standing, this.#newest);
    const isBest = this.#rank(standing, nowMs);
    // A peer's first stale response is refused, so that the link tries the other peers first. One may be current.
    return staleMs === undefined || (wasStale && isBest);
  }

  /** Call it when a peer of this generation lends. Later generations may be lost, and must not make it seem old. */
  forgetAfter(generation: number): void {
    for (const [api, standing] of this.#stale) if (standing.generation > generation) this.#stale.delete(api);
    if ((this.#newest?.generation ?? 0) > generation) this.#newest = undefined;
    if ((this.#bestPeer?.standing.generation ?? 0) > generation) this.#bestPeer = undefined;
  }

  /** Whether this peer's lists are older than some that the worker may have served. */
  wouldSetBack(api: string): boolean {
    const standing = this.#stale.get(api);
    return standing !== undefined && !isAboutAsNew(standing, this.#newest);
  }

  /** Returns whether the peer's data is about as new as the best peer's. */
  #rank(standing: Standing, nowMs: number): boolean {
    const isRecent = this.#bestPeer !== undefined && nowMs - this.#bestPeer.heardMs < BEST_PEER_MS;
    const best = newerOf(standing, isRecent ? this.#bestPeer?.standing : undefined);
    if (best.api === standing.api) this.#bestPeer = { standing: best, heardMs: nowMs };
    return isAboutAsNew(standing, best);
  }
}

function newerOf(latest: Standing, earlier: Standing | undefined): Standing {
  if (earlier === undefined || latest.generation > earlier.generation) return latest;
  return latest.generation === earlier.generation && latest.currentToMs >= earlier.currentToMs ? latest : earlier;
}

/** A lender loses no data when the lag that it reports grows, so it is always as new as it was before. */
function isAboutAsNew(standing: Standing, newest: Standing = standing): boolean {
  if (standing.generation !== newest.generation) return standing.generation > newest.generation;
  return standing.api === newest.api || standing.currentToMs >= newest.currentToMs - TOLERATED_SETBACK_MS;
}
