/**
 * A host that restarts from an old copy of its disk has forgotten its latest transactions, and would reuse their
 * numbers. After a restart, its writes therefore wait until the peers confirm that they know of no such transactions.
 *
 * This class collects the confirmations, and decides how long to wait. The first peer has `aloneAfterMs` (15 s by
 * default) to confirm. All other members then have `confirmAllMs` (2 s) from that first confirmation.
 */
import type { NodeId, Now } from "@patina/base";
import type { AgentConfig } from "../config.js";

/** The last two states are timeouts. */
type ConfirmationState = "waiting" | "all-confirmed" | "some-confirmed" | "none-confirmed";

export class PeerConfirmations {
  readonly #config: AgentConfig;
  readonly #confirmedPeers = new Set<NodeId>();
  readonly #awaitedPeers = new Set<NodeId>();
  #firstConfirmedMs: number | undefined;

  constructor(config: AgentConfig) {
    this.#config = config;
  }

  /** `members` are those that have to confirm, and `startedMs` is the monotonic time at which the wait began. */
  state(members: readonly NodeId[], startedMs: number, { monotonicMs }: Now): ConfirmationState {
    const { aloneAfterMs, confirmAllMs } = this.#config;
    if (this.#firstConfirmedMs === undefined)
      return monotonicMs - startedMs >= aloneAfterMs ? "none-confirmed" : "waiting";
    if (members.every((node) => this.#confirmedPeers.has(node))) return "all-confirmed";
    return monotonicMs - this.#firstConfirmedMs >= confirmAllMs ? "some-confirmed" : "waiting";
  }

  confirm(peer: NodeId, now: Now): void {
    this.#confirmedPeers.add(peer);
    this.#firstConfirmedMs ??= now.monotonicMs;
  }

  /**
   * Delays a peer's confirmation until the changes requested from that peer have arrived (`onResponse`). The changes
   * may add members to the member table, and those members must confirm too.
   */
  awaitResponse(peer: NodeId): void {
    this.#awaitedPeers.add(peer);
  }

  onResponse(peer: NodeId, now: Now): void {
    const wasAwaited = this.#awaitedPeers.delete(peer);
    if (wasAwaited) this.confirm(peer, now);
  }

  stopAwaiting(peer: NodeId): void {
    this.#awaitedPeers.delete(peer);
  }

  /** Called if a peer disconnects while writes are still waiting. The peer must confirm again when it reconnects. */
  revoke(peer: NodeId): void {
    this.#confirmedPeers.delete(peer);
  }
}
