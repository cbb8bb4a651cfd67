/**
 * Collects, for `StaleDiskCheck`, the peers' confirmations that a restarted database is not an old copy, and decides
 * how long to wait for them. The first peer has `aloneAfterMs` (15 s by default) to confirm. All other members then
 * have `confirmAllMs` (2 s) from that first confirmation.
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

  /** A peer that was asked for changes counts only when its response is complete, as it may reveal further members. */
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

  revoke(peer: NodeId): void {
    this.#confirmedPeers.delete(peer);
  }
}
