/**
 * Schedules anti-entropy: about once a second, this member compares its versions (the numbered transactions of each
 * writer, or origin) with one peer, and fetches those that it lacks. Anti-entropy alone makes the cluster converge; all
 * other mechanisms only make that faster.
 *
 * This class chooses the peer for each round and tracks the outstanding requests. `Reconciliation`, in the
 * `replication` package, sends the messages.
 */
import { type NodeId, type Now, type OriginId, type Ranges, type Rng } from "@patina/base";
import type { GossipConfig } from "./config.ts";
import type { OriginRanges } from "./frame.ts";
import { OpenRequests } from "./open-requests.ts";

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
  readonly #openRequests: OpenRequests;
  /** The number of consecutive rounds in which there was no news and no response was outstanding. */
  #quietRounds = 0;
  /** The round that is waiting for a peer's response, and when it times out. Undefined if no round is waiting. */
  #round: { readonly peer: NodeId; readonly untilMs: number } | undefined;

  constructor(config: GossipConfig, rng: Rng) {
    this.#config = config;
    this.#rng = rng;
    this.#openRequests = new OpenRequests(config);
  }

  nextRoundAfterMs(): number {
    return this.#rng.between(this.#config.syncIntervalMinMs, this.#config.syncIntervalMaxMs);
  }

  /**
   * Returns true if the round should be skipped because the cluster has been quiet for a long time. `hasNews` ends the
   * quiet period, for example after a new version or a difference from a peer.
   */
  countRoundAndCheckSkip(hasNews: boolean): boolean {
    const { quietAfterRounds, quietRoundsPerSync } = this.#config;
    const isQuiet = !hasNews && this.#round === undefined;
    this.#quietRounds = isQuiet ? this.#quietRounds + 1 : 0;
    if (this.#quietRounds <= quietAfterRounds) return false;
    // A quiet cluster still runs one round in every `quietRoundsPerSync`.
    return this.#quietRounds % quietRoundsPerSync !== 0;
  }

  /**
   * Picks a peer and begins a round with it: half the time a random peer that is not silent, half the time the peer
   * tried least recently. Returns undefined if the last round is still waiting, or if no peer is connected.
   */
  pickPeer(connected: readonly NodeId[], now: Now): NodeId | undefined {
    if (this.#round !== undefined) {
      if (this.#round.untilMs > now.monotonicMs) return undefined;
      // The previous round has timed out without a response.
      this.#silentPeers.add(this.#round.peer);
    }
    const [leastRecentPeer] = connected.toSorted((a, b) => this.#lastTried(a) - this.#lastTried(b));
    const randomPeer = this.#rng.pick(connected.filter((it) => !this.#silentPeers.has(it)));
    const peer = this.#rng.chance(0.5) ? (randomPeer ?? leastRecentPeer) : leastRecentPeer;
    if (peer !== undefined) this.beginRoundWith(peer, now);
    return peer;
  }

  /** This is also called out of turn, for a peer that has just connected or has more to send. */
  beginRoundWith(peer: NodeId, now: Now): void {
    this.#triedMs.set(peer, now.monotonicMs);
    const isAwaited = !this.#silentPeers.has(peer);
    this.#round = isAwaited ? { peer, untilMs: now.monotonicMs + this.#config.syncTimeoutMs } : undefined;
  }

  /** Called when a peer has responded to the comparison, which ends the round. Missing versions are fetched later. */
  onAnswer(peer: NodeId, now: Now): void {
    this.#triedMs.set(peer, now.monotonicMs);
    this.#silentPeers.delete(peer);
    if (this.#round?.peer === peer) this.#round = undefined;
  }

  /** Records the versions requested from a peer, so that no other peer is asked for them within `timeoutMs`. */
  noteRequested(peer: NodeId, wants: readonly OriginRanges[], now: Now, timeoutMs: number): void {
    this.#openRequests.add(peer, wants, now, timeoutMs);
  }

  /** Called when a peer has finished sending requested versions. */
  onRepaired(peer: NodeId): void {
    this.#openRequests.closeOldest(peer);
  }

  /** The origin's versions that are still expected, and which a new request to `peerToAsk` should leave out. */
  expectedVersions(origin: OriginId, now: Now, peerToAsk?: NodeId): Ranges {
    return this.#openRequests.expectedVersions(origin, now, peerToAsk);
  }

  /** Drops all state of a disconnected peer, including its open requests. */
  forgetPeer(peer: NodeId): void {
    this.#openRequests.closeAll(peer);
    this.#triedMs.delete(peer);
    this.#silentPeers.delete(peer);
    if (this.#round?.peer === peer) this.#round = undefined;
  }

  /** A peer that was never tried sorts before all others. */
  #lastTried(peer: NodeId): number {
    return this.#triedMs.get(peer) ?? -Infinity;
  }
}
