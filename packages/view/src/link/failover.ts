/**
 * Changes the primary of a `Link`: the one agent ("peer") from which the link's cache (`mirror`) receives apps. `Link`
 * decides when to switch. This class moves the subscriptions to the new primary, and disconnects the previous one.
 */
import type { LinkRequest } from "../wire/messages.js";
import type { Mirror } from "./mirror.js";
import type { LinkOptions } from "./options.js";
import type { Peer } from "./peer.js";
import type { Peers } from "./peers.js";
import type { Pinger } from "./pinger.js";
import type { Rounds } from "./rounds.js";

interface LinkComponents<Part> extends Pick<LinkOptions<Part>, "clock"> {
  readonly mirror: Mirror<Part>;
  readonly peers: Peers<Part>;
  readonly rounds: Rounds<Part>;
  readonly pinger: Pinger<Part>;
}

const REPLACED = "a healthier agent has replaced it";

export class Failover<Part> {
  readonly #link: LinkComponents<Part>;
  /**
   * The previous primary, which stopped responding. It may only have paused, so it stays connected until its successor
   * has sent every app.
   */
  #formerPrimary: Peer<Part> | undefined;

  constructor(link: LinkComponents<Part>) {
    this.#link = link;
  }

  switchTo(peer: Peer<Part>): void {
    const previous = this.#link.peers.primary;
    peer.isUnlisted = false;
    if (peer === this.#formerPrimary) this.#formerPrimary = undefined;
    this.#setPrimary(peer);
    if (previous !== undefined) this.#retire(previous);
    if (this.#link.mirror.isResuming) this.#link.pinger.pingSoon();
  }

  /** Disconnects the previous primary, unless its only fault was that it stopped responding. */
  #retire(previous: Peer<Part>): void {
    if (previous.isBehind) return this.failPeer(previous, "it has not caught up");
    // A flaw is a problem such as a stale replica, or a region that the agent cannot reach.
    if (previous.flaws !== 0) return this.failPeer(previous, REPLACED);
    // Do not keep an agent that is still sending all apps. If the link switched back to it, the end of that load would
    // be mistaken for the end of the next one.
    if (previous.isLoading) return this.failPeer(previous, REPLACED);
    this.#replaceFormerPrimary(previous);
  }

  /** Replaces the former primary. The old one is disconnected, which ends its subscriptions. */
  #replaceFormerPrimary(peer: Peer<Part> | undefined): void {
    if (this.#formerPrimary !== undefined) this.failPeer(this.#formerPrimary, REPLACED);
    this.#formerPrimary = peer;
    if (peer !== undefined) peer.failedMs = this.#link.clock.monotonicMs();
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

  dropFormerPrimary(): void {
    this.#replaceFormerPrimary(undefined);
  }

  disconnectAll(): void {
    this.#link.peers.disconnectAll();
    this.#setPrimary(undefined);
    this.#formerPrimary = undefined;
  }
}
