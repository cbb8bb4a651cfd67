/**
 * Schedules anti-entropy: about once a second, this member compares its versions (the numbered transactions of each
 * writer, or origin) with one peer, and fetches those that it lacks. Anti-entropy alone makes the cluster converge; all
 * other mechanisms only make that faster.
 *
 * This class chooses the peer for each round and tracks the outstanding requests. `Reconciliation`, in the
 * `replication` package, sends the messages.
 */
import { type NodeId, type Now, type OriginId, Ranges, type Rng } from "@patina/base";
import type { GossipConfig } from "./config.js";
import type { OriginRanges } from "./frame.js";

interface OpenRequest {
  readonly peer: NodeId;
  /** The request's sequence number. A peer responds to requests in order. */
  readonly request: number;
  readonly versions: Ranges;
  /** After this time, other peers may be asked for the same versions. */
  readonly askOthersAtMs: number;
  /**
   * After this time, the same peer may be asked again. It can be later than `askOthersAtMs`, as the peer may have a
   * long queue.
   */
  readonly askAgainAtMs: number;
}

export class AntiEntropy {
  readonly #config: GossipConfig;
  readonly #rng: Rng;
  /**
   * When each peer was last tried. Failed rounds count too, so that an unresponsive peer is not always next in line.
   */
  readonly #triedMs = new Map<NodeId, number>();
  /**
   * Peers that did not answer their last round. They are still tried in turn, but the next round does not wait for
   * them.
   */
  readonly #silentPeers = new Set<NodeId>();
  readonly #openRequests = new Map<OriginId, OpenRequest[]>();
  #requestCount = 0;
  /** The number of consecutive rounds in which there was no news and no response was outstanding. */
  #quietRounds = 0;
  /** The round that is waiting for a peer's response, and when it times out. Undefined if no round is waiting. */
  #round: { readonly peer: NodeId; readonly untilMs: number } | undefined;

  constructor(config: GossipConfig, rng: Rng) {
    this.#config = config;
    this.#rng = rng;
  }

  nextRoundAfterMs(): number {
    return this.#rng.between(this.#config.syncIntervalMinMs, this.#config.syncIntervalMaxMs);
  }

  /** Counts a round, and returns whether to skip it because the cluster has been idle for a long time. */
  skipsRound(hasNews: boolean): boolean {
    const { quietAfterRounds, quietRoundsPerSync } = this.#config;
    this.#quietRounds = hasNews || this.#round !== undefined ? 0 : this.#quietRounds + 1;
    return this.#quietRounds > quietAfterRounds && this.#quietRounds % quietRoundsPerSync !== 0;
  }

  /**
   * Picks the peer for the next round: half the time a random peer that answers, half the time the one tried least
   * recently. Undefined while a round is in progress.
   */
  pickPeer(connected: readonly NodeId[], now: Now): NodeId | undefined {
    if (this.#round !== undefined) {
      if (this.#round.untilMs > now.monotonicMs) return undefined;
      // The previous round has timed out without a response.
      this.#silentPeers.add(this.#round.peer);
    }
    const byLastTry = connected.toSorted((a, b) => this.#lastTried(a) - this.#lastTried(b));
    const randomPeer = this.#rng.pick(connected.filter((it) => !this.#silentPeers.has(it)));
    const peer = this.#rng.chance(0.5) ? (randomPeer ?? byLastTry[0]) : byLastTry[0];
    if (peer !== undefined) this.#begin(peer, now);
    return peer;
  }

  /** Starts a round out of turn, for a peer that has just connected or has more to send. */
  begin(peer: NodeId, now: Now): void {
    this.#begin(peer, now);
  }

  /** Ends the round with this peer. */
  onAnswer(peer: NodeId, now: Now): void {
    this.#triedMs.set(peer, now.monotonicMs);
    this.#silentPeers.delete(peer);
    if (this.#round?.peer === peer) this.#round = undefined;
  }

  /** Records the versions requested from a peer, so that no other peer is asked for them at the same time. */
  noteRequested(peer: NodeId, wants: readonly OriginRanges[], now: Now, timeoutMs: number): void {
    const askOthersAtMs = now.monotonicMs + timeoutMs;
    const askAgainAtMs = Math.max(askOthersAtMs, now.monotonicMs + this.#config.wantTimeoutMs);
    const request = ++this.#requestCount;
    for (const { origin, versions } of wants) {
      const requests = this.#openRequests.get(origin) ?? [];
      this.#openRequests.set(origin, [
        ...requests.filter((it) => it.askAgainAtMs > now.monotonicMs),
        { peer, request, versions, askOthersAtMs, askAgainAtMs },
      ]);
    }
  }

  /**
   * Closes the oldest request to a peer that has finished a response, so that versions it did not send can be requested
   * again. Later requests stay open. If each response closed them all, they would be sent again after every response,
   * in an endless loop.
   */
  onRepaired(peer: NodeId): void {
    let oldest = Infinity;
    for (const requests of this.#openRequests.values())
      for (const it of requests) if (it.peer === peer && it.request < oldest) oldest = it.request;
    this.#closeRequests(peer, oldest);
  }

  /** Closes the peer's requests whose sequence number is at most `upTo`. */
  #closeRequests(peer: NodeId, upTo: number): void {
    for (const [origin, requests] of this.#openRequests) {
      if (!requests.some((it) => it.peer === peer)) continue;
      const rest = requests.filter((it) => it.peer !== peer || it.request > upTo);
      if (rest.length === 0) this.#openRequests.delete(origin);
      else this.#openRequests.set(origin, rest);
    }
  }

  /**
   * Returns the origin's versions that have been requested, and should not be requested again yet. `peerToAsk` is the
   * peer that the caller is about to ask. Earlier requests to that peer count until their later deadline.
   */
  requested(origin: OriginId, now: Now, peerToAsk?: NodeId): Ranges {
    let ranges = Ranges.empty;
    for (const { peer, versions, askOthersAtMs, askAgainAtMs } of this.#openRequests.get(origin) ?? []) {
      const expiresAtMs = peer === peerToAsk ? askAgainAtMs : askOthersAtMs;
      if (expiresAtMs > now.monotonicMs) ranges = ranges.union(versions);
    }
    return ranges;
  }

  /** Drops all state of a disconnected peer, including its open requests. */
  forgetPeer(peer: NodeId): void {
    this.#closeRequests(peer, Infinity);
    this.#triedMs.delete(peer);
    this.#silentPeers.delete(peer);
    if (this.#round?.peer === peer) this.#round = undefined;
  }

  #begin(peer: NodeId, now: Now): void {
    this.#triedMs.set(peer, now.monotonicMs);
    const isAwaited = !this.#silentPeers.has(peer);
    this.#round = isAwaited ? { peer, untilMs: now.monotonicMs + this.#config.syncTimeoutMs } : undefined;
  }

  #lastTried(peer: NodeId): number {
    return this.#triedMs.get(peer) ?? -Infinity;
  }
}
