/**
 * Lets this member request a full report from only one peer at a time. A full report lists a peer's versions of every
 * writer. Peers normally send short reports, which cover only the recently active writers.
 *
 * A member that joins or returns is behind on the other writers too, so it would ask every peer for a full report. A
 * hundred full reports would block it for seconds. Instead:
 *
 * 1. `beginRequestOrPostpone` allows a request to peer A, and postpones peer B.
 * 2. A sends its full report, and then the missing versions. `onAnswered` tells the caller to compare with A again.
 * 3. A's short report is now enough, so this member has caught up. `endRequestAndTakePostponed` tells the caller to
 *    compare with B.
 */
import type { NodeId, Now } from "@patina/base";

export class FullReportLimiter {
  readonly #timeoutMs: number;
  /** All postponed peers. They stay in this set until step 3, which can be several requests later. */
  readonly #postponed = new Set<NodeId>();
  /** The outstanding request, if any. `hasPostponedOthers` says whether this very request has held up a peer. */
  #asked: { readonly peer: NodeId; readonly untilMs: number; hasPostponedOthers: boolean } | undefined;

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Step 2: a peer has sent all requested versions. Ends the request, and returns whether to compare with the peer
   * again at once, because other peers are waiting. It returns true only once per request, as a busy member gets dozens
   * of answers a second.
   */
  onAnswered(peer: NodeId): boolean {
    if (this.#asked?.peer !== peer) return false;
    const { hasPostponedOthers } = this.#asked;
    this.#asked = undefined;
    return hasPostponedOthers;
  }

  /** Step 1: a peer's short report was not enough. Returns whether to request the full report now. */
  beginRequestOrPostpone(peer: NodeId, { monotonicMs }: Now): boolean {
    const request = this.#asked;
    // Postpone this peer while a request to another peer is outstanding.
    if (request !== undefined && request.peer !== peer && request.untilMs > monotonicMs) {
      this.#postponed.add(peer);
      request.hasPostponedOthers = true;
      return false;
    }
    this.#postponed.delete(peer);
    // If the same peer is asked again, the timeout restarts, and `hasPostponedOthers` carries over.
    this.#asked = {
      peer,
      untilMs: monotonicMs + this.#timeoutMs,
      hasPostponedOthers: request?.peer === peer && request.hasPostponedOthers,
    };
    return true;
  }

  /** Ends the request to this peer. It takes the place of step 2 if the full report shows nothing to fetch. */
  endRequest(peer: NodeId): void {
    if (this.#asked?.peer === peer) this.#asked = undefined;
  }

  /** Step 3: a peer's short report was enough. Returns the postponed peers, which should now be compared again. */
  endRequestAndTakePostponed(peer: NodeId): NodeId[] {
    this.endRequest(peer);
    const others = [...this.#postponed].filter((it) => it !== peer);
    this.#postponed.clear();
    return others;
  }

  forgetPeer(peer: NodeId): void {
    this.endRequest(peer);
    this.#postponed.delete(peer);
  }
}
