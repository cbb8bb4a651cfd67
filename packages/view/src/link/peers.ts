/**
 * Decides in which order a link's peers are asked, which are dropped, and when another peer should replace the primary.
 * `Link` carries out the switch.
 */
import type { LinkConfig } from "../config.ts";
import type { Connect } from "../wire/messages.ts";
import type { LinkOptions } from "./options.ts";
import { Peer, type PeerEvents } from "./peer.ts";

/** The failure of a peer whose connection was closed because nothing arrived on it. */
export const SILENT = "it does not answer";

const SAMPLES_MAX = 64;
/** With fewer samples, no percentile is computed. */
const SAMPLES_MIN = 8;
/**
 * After the first `SAMPLES_MIN` samples, the statistics are recomputed only once per this many samples, because sorting
 * costs more than the rest of a request.
 */
const SORT_EVERY = 8;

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
    const isLinkToRegion = this.#options.isRegionSilent !== undefined;
    if (this.primary === undefined || !isLinkToRegion) return listed;
    this.primary.isUnlisted = !listed.includes(this.primary.api);
    return this.primary.isUnlisted ? [this.primary.api, ...listed] : listed;
  }

  /** Whether the agent has failed, been late or reported a problem since its last good response. */
  hasFailed(api: string): boolean {
    return (this.#byAddress.get(api)?.failedMs ?? -Infinity) > -Infinity;
  }

  ensureConnected(peer: Peer<Part>): void {
    peer.open(this.#connect, this.#events);
  }

  /** Whether this peer, which has just answered, should become the primary. */
  shouldReplacePrimary(peer: Peer<Part>, nowMs: number): boolean {
    const { primary } = this;
    const { leaveAfterMs, compareEveryMs } = this.#options.config;
    if (peer.isBehind) return false;
    if (primary === undefined || primary.isBehind) return true;
    if (!this.isPrimaryResponsive(nowMs, leaveAfterMs)) return true;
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
    const addressesToKeep = new Set(this.candidates());
    for (const [api, peer] of this.#byAddress) {
      if (addressesToKeep.has(api)) continue;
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

/**
 * Tracks the recent round-trip times of a link to a region or to the routers. The shortest time ranks regions by
 * nearness. The 95th percentile decides when a request is so slow that it is also sent to a second agent ("hedged").
 */
class Latency {
  readonly #samples: number[] = [];
  #next = 0;
  /** The shortest round trip reflects the distance regardless of load. Undefined before the first response. */
  shortestMs: number | undefined;
  p95Ms: number | undefined;

  note(ms: number): void {
    this.#samples[this.#next] = ms;
    this.#next = (this.#next + 1) % SAMPLES_MAX;
    if (this.#next % SORT_EVERY !== 0 && this.#samples.length > SAMPLES_MIN) return;
    const sorted = this.#samples.toSorted((a, b) => a - b);
    [this.shortestMs] = sorted;
    if (sorted.length >= SAMPLES_MIN) this.p95Ms = sorted[Math.ceil(sorted.length * 0.95) - 1];
  }

  /** How long to wait for an agent before another one is asked as well. */
  hedgeMs({ hedgeMs, hedgeMinMs, askTimeoutMs }: LinkConfig): number {
    const { p95Ms, shortestMs = 0 } = this;
    const usualMs = p95Ms === undefined ? hedgeMs + shortestMs : p95Ms * 1.5;
    return Math.min(Math.max(usualMs, hedgeMinMs), askTimeoutMs / 2);
  }
}
