/**
 * Chooses the addresses that a node contacts to join or rejoin its cluster. The candidates are the configured seeds,
 * the members from before the last restart, and dead members that have expired from the member list (the roster).
 * Addresses of live members are skipped.
 *
 * `Membership` keeps trying for as long as the node runs, because a node that has lost contact with all members cannot
 * rely on them to find it.
 */
import type { Rng } from "@patina/base";
import type { MembershipConfig } from "./config.ts";
import { isGone, type Member } from "./member.ts";
import type { Roster } from "./roster.ts";

export class JoinAddresses {
  readonly #config: MembershipConfig;
  readonly #seeds: readonly string[];
  readonly #remembered: readonly Member[];
  readonly #rng: Rng;
  #forgotten: readonly Member[] = [];
  #backoffMs: number;
  #nextIndex = 0;

  constructor(config: MembershipConfig, seeds: readonly string[], remembered: readonly Member[], rng: Rng) {
    this.#config = config;
    this.#seeds = seeds;
    this.#remembered = remembered.filter((member) => !isGone(member)).slice(0, config.membersMax);
    this.#rng = rng;
    this.#backoffMs = config.joinBackoffMinMs;
  }

  /**
   * Adds members that have expired from the roster. Those that left cleanly are skipped: they make contact on return.
   */
  noteForgotten(members: readonly Member[]): void {
    const dead = members.filter(({ state }) => state === "dead");
    this.#forgotten = [...this.#forgotten, ...dead].slice(-this.#config.forgottenMax);
  }

  /** Returns up to `joinFanout` addresses to contact now. Successive calls rotate through all candidates. */
  next(roster: Roster): string[] {
    const liveAddresses = new Set(roster.aliveOrSuspect().map(({ address }) => address));
    liveAddresses.add(roster.self.address);
    const unknownMembers = [...this.#remembered, ...this.#forgotten].filter(
      ({ nodeId }) => roster.get(nodeId) === undefined,
    );
    const wanted = new Set([...this.#seeds, ...unknownMembers.map(({ address }) => address)]);
    const candidates = [...wanted].filter((address) => !liveAddresses.has(address));
    if (candidates.length === 0) {
      this.#backoffMs = this.#config.joinBackoffMinMs;
      return [];
    }
    this.#nextIndex %= candidates.length;
    const rotated = [...candidates.slice(this.#nextIndex), ...candidates.slice(0, this.#nextIndex)];
    const chosen = rotated.slice(0, this.#config.joinFanout);
    this.#nextIndex += chosen.length;
    return chosen;
  }

  /**
   * Returns the delay until the next attempt. It doubles up to the maximum, and has jitter so that the nodes of a
   * restarted fleet do not all send at once.
   */
  nextBackoffMs(): number {
    const delayMs = this.#backoffMs * this.#rng.between(0.75, 1);
    this.#backoffMs = Math.min(this.#config.joinBackoffMaxMs, this.#backoffMs * 2);
    return delayMs;
  }
}
