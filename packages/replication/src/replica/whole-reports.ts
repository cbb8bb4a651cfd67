/**
 * Requests the whole holdings of one peer at a time. A member that joins or returns differs from all its peers in the same
 * origins, and a hundred whole reports would block it for seconds. The other peers are compared again once it has caught up.
 */
import type { NodeId, Now } from "@patina/base";

export class WholeReports {
  readonly #timeoutMs: number;
  readonly #postponed = new Set<NodeId>();
  #asked: { readonly peer: NodeId; readonly untilMs: number; isAwaited: boolean } | undefined;

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  /**
   * The peer has sent everything that it was asked for. Returns whether to compare with it at once, which may end the wait of the
   * others. That happens once for each wait: a busy member gets dozens of answers a second.
   */
  onAnswered(peer: NodeId): boolean {
    if (this.#asked?.peer !== peer) return false;
    const { isAwaited } = this.#asked;
    this.#asked = undefined;
    return isAwaited;
  }

  /** A brief report of the peer has left out origins that differ. Returns whether to request the whole one now. */
  mayAsk(peer: NodeId, { monotonicMs }: Now): boolean {
    const asked = this.#asked;
    if (asked !== undefined && asked.peer !== peer && asked.untilMs > monotonicMs) {
      this.#postponed.add(peer);
      asked.isAwaited = true;
      return false;
    }
    this.#postponed.delete(peer);
    this.#asked = { peer, untilMs: monotonicMs + this.#timeoutMs, isAwaited: asked?.peer === peer && asked.isAwaited };
    return true;
  }

  /** The peer's whole report has arrived, and it has nothing to send. */
  onDone(peer: NodeId): void {
    if (this.#asked?.peer === peer) this.#asked = undefined;
  }

  /** A brief report of this peer was enough. Returns the peers to compare with again. */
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
