/**
 * Moves a link's subscriptions from one agent to another. A link connects to several interchangeable agents (peers),
 * such as those of `iad`. One peer, the primary, streams the subscribed apps. `Part` is the type of one app's state.
 */
import type { LinkRequest } from "../wire/messages.js";
import type { Mirror } from "./mirror.js";
import type { LinkOptions } from "./options.js";
import type { Peer } from "./peer.js";
import type { Peers } from "./peers.js";
import type { Pinger } from "./pinger.js";
import type { Rounds } from "./rounds.js";

interface LinkComponents<Part> extends Pick<LinkOptions<Part>, "clock"> {
  /** The cache of the subscribed apps. `attach` makes it request those apps from a peer. */
  readonly mirror: Mirror<Part>;
  readonly peers: Peers<Part>;
  /** The lookups that are waiting for a peer's response. */
  readonly rounds: Rounds<Part>;
  /** Sends the pings that confirm that the cache is current, or reveal a failed peer. */
  readonly pinger: Pinger<Part>;
}

const REPLACED = "a healthier agent has replaced it";

export class Failover<Part> {
  readonly #link: LinkComponents<Part>;
  /**
   * A primary that was replaced because it stopped responding. It may only have paused, so it stays connected until the
   * new primary has sent every app.
   */
  #formerPrimary: Peer<Part> | undefined;

  constructor(link: LinkComponents<Part>) {
    this.#link = link;
  }

  /** Makes `peer` the primary. */
  switchTo(peer: Peer<Part>): void {
    const { peers, mirror, pinger } = this.#link;
    const outgoing = peers.primary;
    // `isUnlisted` marks a primary that is missing from its region's list of agents. It is kept up to date only for the
    // primary, so clear any value that is left from the last time that this peer was the primary.
    peer.isUnlisted = false;
    const isSwitchingBack = peer === this.#formerPrimary;
    if (isSwitchingBack) this.#formerPrimary = undefined;
    this.#setPrimary(peer);
    if (outgoing !== undefined) this.#disconnectOrKeep(outgoing);
    // The mirror requests its apps from the new primary in batches. The reply to a ping names the recently changed
    // apps, so an early ping lets the mirror request those apps first.
    const hasAppsLeftToRequest = mirror.hasAppsLeftToRequest;
    if (hasAppsLeftToRequest) pinger.pingSoon();
  }

  /** Disconnects the outgoing primary if it has a known flaw or is still loading. Otherwise, keeps it connected. */
  #disconnectOrKeep(outgoing: Peer<Part>): void {
    if (outgoing.isBehind) return this.failPeer(outgoing, "it has not caught up");
    // An agent that has caught up can still have flaws, such as a lagging replica, or a region that it cannot reach.
    if (outgoing.problemScore !== 0) return this.failPeer(outgoing, REPLACED);
    // `isLoading` means that the peer is still answering a request for all apps. If the link switched back, it would
    // repeat that request, and would mistake the end of the first answer for the end of the second.
    if (outgoing.isLoading) return this.failPeer(outgoing, REPLACED);

    this.dropFormerPrimary(); // Only one former primary is kept.
    this.#formerPrimary = outgoing;
    outgoing.failedMs = this.#link.clock.monotonicMs(); // The peer that failed most recently is tried last.
  }

  #setPrimary(peer: Peer<Part> | undefined): void {
    if (this.#link.peers.primary !== undefined) this.#link.mirror.detach();
    this.#link.peers.primary = peer;
    if (peer !== undefined) this.#link.mirror.attach((request) => peer.send(request));
  }

  /** Disconnects a peer, and retries its requests at other peers. */
  failPeer(peer: Peer<Part>, reason: string): void {
    peer.fail(reason, this.#link.clock.monotonicMs());
    if (peer === this.#formerPrimary) this.#formerPrimary = undefined;
    if (peer === this.#link.peers.primary) {
      this.#setPrimary(undefined);
      this.#link.pinger.pingSoon();
    }
    this.#link.rounds.retryWithout(peer, reason);
  }

  isFormerPrimary(peer: Peer<Part>): boolean {
    return peer === this.#formerPrimary;
  }

  sendToBothPrimaries(request: LinkRequest): void {
    for (const peer of [this.#link.peers.primary, this.#formerPrimary]) peer?.send(request);
  }

  /** Disconnects the former primary, which ends its subscriptions. */
  dropFormerPrimary(): void {
    if (this.#formerPrimary !== undefined) this.failPeer(this.#formerPrimary, REPLACED);
    this.#formerPrimary = undefined;
  }

  disconnectAll(): void {
    this.#link.peers.disconnectAll();
    this.#setPrimary(undefined);
    this.#formerPrimary = undefined;
  }
}
