/**
 * Handles the messages from another cluster's agents (peers), such as those that a router gets from a region. One peer,
 * the primary, pushes the state of the subscribed apps into a local cache. Any peer may respond to a request, and its
 * response can make it the new primary.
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
  /** A "round" serves one caller, by sending a request to one peer after another until a response is good enough. */
  readonly rounds: Rounds<Part>;
  /** Switches from one primary to another. */
  readonly failover: Failover<Part>;
  /** Tracks whether the whole cluster is unreachable. */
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
      mirror.take(reply, nowMs); // Stores the app's state in the cache.
    } else if ("whole" in reply) {
      mirror.takeWhole(); // The primary has sent all its apps, so any others in the cache no longer exist.
      onStatusChange();
    }
  }

  #onAnswer(peer: Peer<Part>, answer: Answer<Part>, nowMs: number): void {
    const { failover, peers, rounds } = this.#link;
    const requestId = answer.answered;
    const request = peer.takeAnswered(requestId); // Removes it from the peer's pending requests.
    if (request === undefined) return;

    // Reject an agent that still has the data from before its region was restored. A restore raises the generation.
    const wanted = this.#options.generation?.() ?? 0;
    if (answer.generation < wanted) {
      const reason = `it answered from generation ${answer.generation}, which ${wanted} has replaced`;
      return failover.failPeer(peer, reason);
    }

    const round = rounds.find(requestId); // Undefined if it has finished, for example because another peer was faster.
    // A caller can ask the peer to wait for a write. Once the round has finished, there is no telling whether it did.
    const mayHaveWaited = round === undefined || round.question.wait !== undefined;
    // Measure the latency only from requests that did not wait, and that found the connection open (`isTypical`).
    if (request.isTypical && !mayHaveWaited) peers.latency.note(nowMs - request.sentMs);

    // A response also reports the known regions and the peer's own health, which may make it the better primary.
    if (answer.regions !== undefined) this.#options.onRegions?.(answer.regions);
    peer.noteStatus(answer, nowMs);
    if (peer === peers.primary || peers.shouldReplacePrimary(peer, nowMs))
      this.#acceptAsPrimary(peer, answer, request.sentMs);

    // A good response goes to the caller. After any other, the round tries the next peer.
    if (round !== undefined) rounds.takeAnswer(round, peer, answer, request.sentMs);
  }

  /** Makes or keeps the peer as the primary. Its response updates the ages of the cached apps, and ends any outage. */
  #acceptAsPrimary(peer: Peer<Part>, answer: Answer<Part>, sentMs: number): void {
    const { failover, mirror, outages, peers, staleness, onStatusChange } = this.#link;
    if (peer !== peers.primary) failover.switchTo(peer);
    // After a switch, the apps that have changed in the last seconds are requested first.
    mirror.prioritize(answer.recent ?? []);
    mirror.confirm(sentMs, answer); // The cache is current up to `sentMs`, minus the lag that the peer reports.
    const hasStalenessChanged = staleness.take(sentMs, answer);
    const hasReachabilityChanged = outages.noteResponse();
    if (hasStalenessChanged || hasReachabilityChanged) onStatusChange();
  }

  /** Ends a round that got no good response. */
  onRoundExhausted(round: Round<Part>): void {
    const { outages, peers, rounds, onStatusChange } = this.#link;
    const { clock, config } = this.#options;
    const nowMs = clock.monotonicMs();
    const kind = outages.failureKindOf(round); // `timed-out` or `refused`.
    for (const peer of [...round.awaited]) {
      peer.failedMs = nowMs;
      round.giveUpOn(peer, `no answer within ${config.askTimeoutMs} ms`);
    }
    // If a peer responded while still catching up with its cluster, the round kept that response as `secondBest`. It
    // is better than none, and that peer is also better than a primary that has stopped responding.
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
