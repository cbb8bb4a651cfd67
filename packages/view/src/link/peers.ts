/**
 * A link connects a router to a region, or a worker to the routers. Several agents ("peers") can serve it, but it reads
 * its subscribed apps from only one, the primary. This class decides in which order the peers are asked, which are
 * dropped, and when another peer should replace the primary. `Link` carries out the switch.
 */
import type { Connect } from "../wire/messages.js";
import type { LinkOptions } from "./options.js";
import { Latency } from "./latency.js";
import { Peer, type PeerEvents } from "./peer.js";

/** The failure of a peer whose connection was closed because nothing arrived on it. */
export const SILENT = "it does not answer";

export class Peers<Part> {
  /** Set by `Link`. Undefined until an agent responds, and after the primary has failed. */
  primary: Peer<Part> | undefined;
  readonly latency = new Latency();
  readonly #options: LinkOptions<Part>;
  readonly #events: PeerEvents<Part>;
  readonly #byAddress = new Map<string, Peer<Part>>();
  readonly #connect: Connect<Part> = (api, events) => {
    const channel = this.#options.connect(api, events);
    // The first message names the columns that this end needs, so that the agent can leave out the others.
    channel.send({ columns: [...this.#options.columns] });
    return channel;
  };

  /** A peer that this class drops is reported through `events.onClosed`, like one whose connection broke. */
  constructor(options: LinkOptions<Part>, events: PeerEvents<Part>) {
    this.#options = options;
    this.#events = events;
  }

  /** Returns the peers in the order to ask them: the primary, and then the peers whose last failure is longest ago. */
  inOrder(): Peer<Part>[] {
    const peers = this.candidates().map((api) => {
      const peer = this.#byAddress.get(api) ?? new Peer<Part>(api);
      this.#byAddress.set(api, peer);
      return peer;
    });
    return peers.sort((a, b) => {
      if (a === b) return 0;
      if (a === this.primary) return -1;
      if (b === this.primary) return 1;
      if (a.failedMs === b.failedMs) return 0;
      return a.failedMs < b.failedMs ? -1 : 1;
    });
  }

  /**
   * Returns the addresses that may be asked: those that the cluster lists, and on a link to a region, also the
   * primary's. In a network partition, each half of a region publishes a list of only its own agents, and the two lists
   * keep replacing each other. If the link dropped an unlisted primary, it would fail over with every new list.
   *
   * Instead, this method sets `primary.isUnlisted`, which counts in the primary's `problemScore`. If the primary stays
   * unlisted, `shouldReplacePrimary` eventually prefers a healthy peer.
   */
  candidates(): readonly string[] {
    const listed = this.#options.agents();
    // Only links to a region have the option `isRegionSilent`.
    const isLinkToRegion = this.#options.isRegionSilent !== undefined;
    if (this.primary === undefined || !isLinkToRegion) return listed;
    this.primary.isUnlisted = !listed.includes(this.primary.api);
    return this.primary.isUnlisted ? [this.primary.api, ...listed] : listed;
  }

  ensureConnected(peer: Peer<Part>): void {
    peer.open(this.#connect, this.#events);
  }

  /** Whether this peer, which has just answered, should become the primary. */
  shouldReplacePrimary(peer: Peer<Part>, nowMs: number): boolean {
    const { primary } = this;
    const { leaveAfterMs, compareEveryMs } = this.#options.config;
    if (peer.isBehind) return false; // The peer has not caught up with its cluster.
    if (primary === undefined || primary.isBehind) return true;
    if (!this.isPrimaryResponsive(nowMs, leaveAfterMs)) return true;
    // `problemScore` counts an agent's problems, such as a stale replica or unreachable regions.
    const hasPrimaryHadTimeToRecover = nowMs - primary.flawedSinceMs >= compareEveryMs;
    return peer.problemScore < primary.problemScore && hasPrimaryHadTimeToRecover;
  }

  /**
   * Whether there is a primary, and it has been silent for at most `withinMs` plus a round trip. The long pause between
   * an idle link's pings counts only as one normal ping interval.
   */
  isPrimaryResponsive(nowMs: number, withinMs: number): boolean {
    const { primary } = this;
    if (primary === undefined) return false;
    const patienceMs = withinMs + (this.latency.shortestMs ?? 0);
    const sinceLastByteMs = nowMs - primary.heardMs;
    if (sinceLastByteMs <= patienceMs) return true;
    // On a busy link, 900 ms of silence might be a pause of 300 ms (`pingEveryMs`), and then a ping that is unanswered
    // for 600 ms. An idle link pauses for seconds, which is not the primary's fault. Counting that pause as
    // `pingEveryMs` gives the primary the same 600 ms to answer.
    const countedSilenceMs = this.#options.config.pingEveryMs + primary.unansweredForMs(nowMs);
    return countedSilenceMs <= patienceMs;
  }

  /** Drops the peers that are no longer `candidates`. A peer that its cluster does not list may be cut off from it. */
  dropUnlisted(): void {
    const addressesToKeep = this.candidates();
    for (const [api, peer] of this.#byAddress) {
      if (addressesToKeep.includes(api)) continue;
      this.#byAddress.delete(api);
      this.#events.onClosed(peer, "its cluster no longer names it");
    }
  }

  disconnectSilent(nowMs: number): void {
    for (const peer of this.#byAddress.values())
      if (peer.isOverdue(nowMs, this.#options.config.closeAfterMs)) this.#events.onClosed(peer, SILENT);
  }

  disconnectAll(): void {
    for (const peer of this.#byAddress.values()) peer.close();
  }
}
