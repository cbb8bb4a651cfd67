/**
 * Lets `Reconciliation` request a full version vector from only one peer at a time. Peers normally send short reports,
 * which list only the writers (origins) that were active recently. A member that joins or returns differs from all its
 * peers in the other origins too, and a hundred full reports would block it for seconds. The other peers are therefore
 * postponed, and compared again once this member has caught up. For example:
 *
 * 1. The short reports of A and B are not enough. `mayAsk` allows a request to A, and postpones B.
 * 2. A sends its full report, and then the missing versions. B is waiting, so `onAnswered` has A compared again.
 * 3. A's short report is now enough, so this member has caught up. `onMatched` returns B for a new comparison.
 */
import type { NodeId, Now } from "@patina/base";

export class FullReportLimiter {
  readonly #timeoutMs: number;
  /** The peers that wait for a new comparison. They stay here until step 3, even after the request has ended. */
  readonly #postponed = new Set<NodeId>();
  /** The current request for a full report, if any, which times out at `untilMs`. */
  #asked: { readonly peer: NodeId; readonly untilMs: number; hasPostponedOthers: boolean } | undefined;

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  /**
   * Step 2: a peer has sent all requested versions. Returns whether to compare with it again immediately, because other
   * peers were postponed during this request. Later calls return false, as a busy member makes dozens of them a second.
   */
  onAnswered(peer: NodeId): boolean {
    if (this.#asked?.peer !== peer) return false;
    const { hasPostponedOthers } = this.#asked;
    this.#asked = undefined;
    return hasPostponedOthers;
  }

  /** Step 1: a peer's short report was not enough. Returns whether to request the full report now. */
  mayAsk(peer: NodeId, { monotonicMs }: Now): boolean {
    const request = this.#asked;
    // Postpone this peer while a request to another peer is outstanding.
    if (request !== undefined && request.peer !== peer && request.untilMs > monotonicMs) {
      this.#postponed.add(peer);
      request.hasPostponedOthers = true;
      return false;
    }
    this.#postponed.delete(peer);
    // Asking the same peer again extends the timeout, and remembers whether other peers are waiting.
    this.#asked = {
      peer,
      untilMs: monotonicMs + this.#timeoutMs,
      hasPostponedOthers: request?.peer === peer && request.hasPostponedOthers,
    };
    return true;
  }

  /** Ends the request to this peer. It takes the place of step 2 if the full report shows nothing to fetch. */
  onDone(peer: NodeId): void {
    if (this.#asked?.peer === peer) this.#asked = undefined;
  }

  /** Step 3: a peer's short report was enough. Returns the postponed peers, which should now be compared again. */
  onMatched(peer: NodeId): NodeId[] {
    this.onDone(peer);
    const others = [...this.#postponed].filter((it) => it !== peer);
    this.#postponed.clear();
    return others;
  }

  forgetPeer(peer: NodeId): void {
    this.onDone(peer);
    this.#postponed.delete(peer);
  }
}
