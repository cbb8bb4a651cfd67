/**
 * A worker can be running while its changes fail to reach this agent, so that our rows may list machines which have
 * stopped. Such a worker is _unconfirmed_, and endpoint lists prefer the machines of other workers in its region.
 *
 * This file finds those workers. One can be `late` (its changes are overdue), `returning` (it was declared dead, and
 * its changes have not arrived since) or `flapping` (it keeps losing contact). The result is not stored.
 */
import { isMajority, isUpFor } from "@patina/base";
import type { Unconfirmed } from "./out.js";
import { type Observer, type Peer, PeerTrouble } from "./peer-trouble.js";

/**
 * If a larger share of the running workers is unconfirmed, none is reported. The fault is then probably at this agent,
 * or too widespread to route around.
 */
const UNCONFIRMED_SHARE_MAX = 1 / 3;

export class UnconfirmedWorkerDetector {
  /** The recent history of each peer that has had trouble lately, by node id. Healthy peers have no entry. */
  readonly #troubles = new Map<string, PeerTrouble>();

  /**
   * Returns the unconfirmed workers, each with the cause. `observer` is this agent, and `peers` are the others in its
   * region. Call it every second, and whenever a member's state changes.
   */
  evaluate(peers: readonly Peer[], observer: Observer, nowMs: number): Map<string, Unconfirmed> {
    this.#forgetFormerPeers(peers);
    const self = { ...observer, isCutOff: observer.isCutOff || areMostPeersLate(peers) };
    const unconfirmed = new Map<string, Unconfirmed>();
    const confirmed = new Set([observer.worker]);
    for (const peer of peers) {
      const cause = this.#evaluatePeer(peer, self, nowMs);
      if (peer.state === "dead") continue;
      if (cause !== undefined) unconfirmed.set(peer.worker, cause);
      else if (peer.state !== "left") confirmed.add(peer.worker);
    }
    // Several agents can have the same worker name, and one confirmed agent is enough.
    for (const worker of confirmed) unconfirmed.delete(worker);
    const runningCount = unconfirmed.size + confirmed.size;
    const isTooMany = unconfirmed.size > runningCount * UNCONFIRMED_SHARE_MAX;
    return isTooMany ? new Map<string, Unconfirmed>() : unconfirmed;
  }

  /**
   * The running peers whose leases count as expired for now, as of the last `evaluate`. No limit on their number is
   * needed, because this only prolongs their absence by a few seconds.
   */
  withUnknownLeases(peers: readonly Peer[], nowMs: number): Peer[] {
    return peers.filter(({ node, state }) => state !== "dead" && this.#troubles.get(node)?.mayHaveLostLeases(nowMs));
  }

  #forgetFormerPeers(peers: readonly Peer[]): void {
    const currentNodes = new Set(peers.map(({ node }) => node));
    for (const node of this.#troubles.keys()) if (!currentNodes.has(node)) this.#troubles.delete(node);
  }

  /** Updates the peer's history, and returns why the peer is unconfirmed, if it is. */
  #evaluatePeer(peer: Peer, observer: Observer, nowMs: number): Unconfirmed | undefined {
    const { node, state, boot, isLate } = peer;
    if (state === "left") {
      // The agent has stopped cleanly, so its restart will be neither a return nor a flap.
      this.#troubles.delete(node);
      return undefined;
    }
    const earlierTrouble = this.#troubles.get(node);
    const hasTroubleNow = isLate || state === "dead";
    if (!hasTroubleNow && earlierTrouble === undefined) return undefined;

    // `boot` changes when the peer restarts. `forBoot` then forgets the lag and the flapping of the old process.
    const trouble = earlierTrouble?.forBoot(boot) ?? new PeerTrouble(boot);
    const cause = trouble.update(peer, observer, nowMs);
    if (trouble.isOver) this.#troubles.delete(node);
    else this.#troubles.set(node, trouble);
    return cause;
  }
}

/**
 * An early sign that this agent's own link has dropped. It finds most peers' changes overdue seconds before gossip
 * suspects enough peers to show that the agent is cut off.
 */
function areMostPeersLate(peers: readonly Peer[]): boolean {
  const expected = peers.filter(({ state, isLate }) => isLate || isUpFor("presence", state));
  const late = expected.filter(({ isLate }) => isLate);
  return isMajority(late.length, expected.length);
}
