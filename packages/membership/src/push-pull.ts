/**
 * Repairs differences between the member lists (rosters) of two nodes. News about a member is gossiped as a rumour only
 * a limited number of times, so some node may never receive it. Every ack therefore carries a hash of the sender's
 * roster, and two nodes with different hashes send each other all their records. This makes membership converge even if
 * every rumour is lost.
 */
import type { Now, Rng } from "@patina/base";
import type { MembershipConfig } from "./config.ts";
import type { Member } from "./member.ts";
import type { Message } from "./message.ts";
import type { Outbox } from "./outbox.ts";
import type { Roster } from "./roster.ts";

export class PushPull {
  readonly #config: MembershipConfig;
  readonly #roster: Roster;
  readonly #outbox: Outbox;
  readonly #rng: Rng;
  #lastExchangeMs = -Infinity;

  constructor(config: MembershipConfig, roster: Roster, outbox: Outbox, rng: Rng) {
    this.#config = config;
    this.#roster = roster;
    this.#outbox = outbox;
    this.#rng = rng;
  }

  /**
   * Starts an exchange if the hash in a peer's ack differs from this node's. While rumours are still spreading, a
   * difference is expected, so it is ignored unless the last exchange was `exchangeAnywayMs` ago.
   */
  exchangeIfDifferent(peer: Member, rosterHash: number, now: Now): void {
    const { exchangeAnywayMs, exchangeIntervalMs } = this.#config;
    if (rosterHash === this.#roster.hash) return;
    if (this.#outbox.hasRumours && now.monotonicMs - this.#lastExchangeMs < exchangeAnywayMs) return;
    // Each peer has its own rate limit.
    if (!this.#roster.tryRateLimitedAction("exchange", peer.nodeId, exchangeIntervalMs, now)) return;
    this.#lastExchangeMs = now.monotonicMs;
    this.#sendRoster(peer.address, [{ kind: "roster-request" }], now);
  }

  /**
   * Responds to a roster request. The request is ignored if the peer asks too often, or did not fit into the roster.
   */
  answer(peer: Member, now: Now): void {
    if (this.#roster.tryRateLimitedAction("roster", peer.nodeId, this.#config.rosterIntervalMs, now))
      this.#sendRoster(peer.address, [], now);
  }

  /** Starts at a random member, so that repeated exchanges cover a roster that is too large to send at once. */
  #sendRoster(to: string, first: readonly Message[], now: Now): void {
    const count = this.#roster.size;
    this.#outbox.sendRoster(to, count === 0 ? 0 : this.#rng.below(count), first, now);
  }
}
