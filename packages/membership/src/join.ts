/**
 * The addresses to call in order to be in the cluster, at the start and later: seeds that are not alive members, members
 * remembered from before the restart, and dead members that the roster has forgotten. The calls never end, because a node that has lost all members cannot rely on being found.
 */
import type { Rng } from "@patina/base";
import type { MembershipConfig } from "./config.js";
import { isGone, type Member } from "./member.js";
import type { Roster } from "./roster.js";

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

  /** Members that left are not called: they call us when they return. */
  noteForgotten(members: readonly Member[]): void {
    const dead = members.filter(({ state }) => state === "dead");
    this.#forgotten = [...this.#forgotten, ...dead].slice(-this.#config.forgottenMax);
  }

  /** The addresses to call now: at most `joinFanout`, in turns. */
  next(roster: Roster): string[] {
    const present = new Set(roster.present().map(({ address }) => address));
    present.add(roster.self.address);
    const unknownMembers = [...this.#remembered, ...this.#forgotten].filter(
      ({ nodeId }) => roster.get(nodeId) === undefined,
    );
    const wanted = new Set([...this.#seeds, ...unknownMembers.map(({ address }) => address)]);
    const missing = [...wanted].filter((address) => !present.has(address));
    if (missing.length === 0) {
      this.#backoffMs = this.#config.joinBackoffMinMs;
      return [];
    }
    this.#nextIndex %= missing.length;
    const chosen = [...missing.slice(this.#nextIndex), ...missing.slice(0, this.#nextIndex)].slice(
      0,
      this.#config.joinFanout,
    );
    this.#nextIndex += chosen.length;
    return chosen;
  }

  /**
   * The time until the next attempt. It doubles up to the maximum, with jitter so that a restarted fleet does not call all at
   * once.
   */
  delayMs(): number {
    const delayMs = this.#backoffMs * this.#rng.between(0.75, 1);
    this.#backoffMs = Math.min(this.#config.joinBackoffMaxMs, this.#backoffMs * 2);
    return delayMs;
  }
}
