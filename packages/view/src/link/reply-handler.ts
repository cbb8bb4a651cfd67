/**
 * Handles what arrives on a link to another cluster's agents (peers). One peer, the primary, pushes the subscribed
 * apps. Any peer may respond to a request, and its response can make it the new primary.
 */
import type { Answer, LinkReply } from "../wire/messages.js";
import type { Failover } from "./failover.js";
import type { Mirror } from "./mirror.js";
import type { LinkOptions } from "./options.js";
import type { Outages } from "./outages.js";
import type { Peer } from "./peer.js";
import type { Peers } from "./peers.js";
import type { Round } from "./round.js";
import type { Rounds } from "./rounds.js";
import type { Staleness } from "./staleness.js";

/** `Part` is the type of one app's state. */
interface LinkComponents<Part> {
  /** The cache of the subscribed apps. */
  readonly mirror: Mirror<Part>;
  readonly peers: Peers<Part>;
  /** The requests in progress. A "round" is one request, tried at one peer after another. */
  readonly rounds: Rounds<Part>;
  readonly failover: Failover<Part>;
  readonly outages: Outages<Part>;
  /** How far the primary says that its replica lags behind its own cluster. */
  readonly staleness: Staleness;
  readonly onStatusChange: () => void;
}

export class ReplyHandler<Part> {
  readonly #options: LinkOptions<Part>;
  readonly #link: LinkComponents<Part>;

  constructor(options: LinkOptions<Part>, link: LinkComponents<Part>) {
    this.#options = options;
    this.#link = link;
  }

  /** A reply is a response to a request (`answered`), an app's state (`app`), or the end of all apps (`whole`). */
  onReply(peer: Peer<Part>, reply: LinkReply<Part>): void {
    const { failover, mirror, peers, onStatusChange } = this.#link;
    const nowMs = peer.heardMs; // When this reply arrived.
    if ("answered" in reply) return this.#onAnswer(peer, reply, nowMs);
    // Just after a switch, the former primary may still update the apps that the new one has not sent yet.
    if (failover.isFormerPrimary(peer) && "app" in reply) return mirror.takeFromFormer(reply, nowMs);
    if (peer !== peers.primary) return;
    if ("app" in reply) {
      this.#options.onUpdate?.();
      mirror.take(reply, nowMs);
    } else if ("whole" in reply) {
      mirror.takeWhole();
      onStatusChange();
    }
  }

  #onAnswer(peer: Peer<Part>, answer: Answer<Part>, nowMs: number): void {
    const { failover, peers, rounds } = this.#link;
    const requestId = answer.answered;
    const request = peer.takeAnswered(requestId);
    if (request === undefined) return;
    // Reject an agent that still has the data from before its region was restored. A restore raises the generation.
    const wanted = this.#options.generation?.() ?? 0;
    if (answer.generation < wanted) {
      const reason = `it answered from generation ${answer.generation}, which ${wanted} has replaced`;
      return failover.failPeer(peer, reason);
    }
    const round = rounds.find(requestId);
    // Sample the round-trip time, unless it includes the connection's handshakes (not `isTypical`) or a wait for a
    // write. If the round has already finished, there is no telling whether it waited.
    const mayHaveWaited = round === undefined || round.question.wait !== undefined;
    if (request.isTypical && !mayHaveWaited) peers.latency.note(nowMs - request.sentMs);
    if (answer.regions !== undefined) this.#options.onRegions?.(answer.regions);
    peer.noteStatus(answer, nowMs);
    if (peer === peers.primary || peers.shouldReplacePrimary(peer, nowMs))
      this.#acceptAsPrimary(peer, answer, request.sentMs);
    if (round !== undefined) rounds.takeAnswer(round, peer, answer, request.sentMs);
  }

  /** Makes or keeps the peer as the primary. Its response updates the ages of the cached apps, and ends any outage. */
  #acceptAsPrimary(peer: Peer<Part>, answer: Answer<Part>, sentMs: number): void {
    const { failover, mirror, outages, peers, staleness, onStatusChange } = this.#link;
    if (peer !== peers.primary) failover.switchTo(peer);
    // After a switch, the apps that have changed in the last seconds are requested first.
    mirror.prioritize(answer.recent ?? []);
    mirror.confirm(sentMs, answer);
    const hasStalenessChanged = staleness.take(sentMs, answer);
    const hasReachabilityChanged = outages.noteResponse();
    if (hasStalenessChanged || hasReachabilityChanged) onStatusChange();
  }

  /** Ends a round that got no good response. */
  onRoundExhausted(round: Round<Part>): void {
    const { outages, peers, rounds, onStatusChange } = this.#link;
    const { clock, config } = this.#options;
    const nowMs = clock.monotonicMs();
    const kind = outages.failureKindOf(round);
    for (const peer of [...round.awaited]) {
      peer.failedMs = nowMs;
      round.giveUpOn(peer, `no answer within ${config.askTimeoutMs} ms`);
    }
    // The second best response comes from an agent that has not caught up, which is better than none.
    if (round.secondBest !== undefined) {
      const { peer, answer, sentMs } = round.secondBest;
      if (peer.isOpen && !peers.isPrimaryResponsive(nowMs, config.leaveAfterMs))
        this.#acceptAsPrimary(peer, answer, sentMs);
      return rounds.deliver(round, peer, answer);
    }
    const reason = round.reasons.join("; ") || "no agent address is known for it";
    const hasStatusChanged = outages.noteFailure({ reason, atMs: nowMs, kind });
    if (hasStatusChanged) onStatusChange();
    rounds.fail(round, reason);
  }
}
