/**
 * An agent that can reach less than half of its region cannot tell whether the other hosts are down, or only gossip is
 * blocked. To find out, every agent in this situation polls the routers. Each router responds with a "roll", the list
 * of that region's agents that have polled it recently. An unreachable host that is on no roll is probably down, so its
 * machines lose their traffic.
 */

export const ROLL_CALL = {
  /** The pause between an agent's requests while most hosts of its region are unreachable. */
  askEveryMs: 2000,
  /** A roll lists the agents that have sent a request within this time. */
  heardMs: 10_000,
  /** How long a router's response stays valid. */
  validMs: 6000,
  /**
   * The longest roll. If more agents of a region poll a router, it provides no roll. A minority of more agents than
   * this does not request one. The unreachable hosts then get the benefit of the doubt, and keep their traffic.
   */
  agentsMax: 64,
} as const;

export interface Roll {
  readonly nodes: readonly string[];
  /**
   * The router has been running, and responding to this agent, for long enough to have heard from every polling agent.
   */
  readonly isWhole: boolean;
}

/** The router's side, which remembers the agents that have polled it. */
export class RollCall {
  readonly #beganMs: number;
  /** The time of each node's last request, by region, with the oldest first. */
  readonly #lastPollsByRegion = new Map<string, Map<string, number>>();

  constructor(nowMs: number) {
    this.#beganMs = nowMs;
  }

  /** Notes a request, and returns the region's roll. `region` and `node` come from the caller's certificate. */
  answer(region: string, node: string, nowMs: number): Roll | undefined {
    const lastPollMs = this.#lastPollsByRegion.get(region) ?? new Map<string, number>();
    this.#lastPollsByRegion.set(region, lastPollMs);
    // Deleting the entry first moves it to the end of the map.
    lastPollMs.delete(node);
    lastPollMs.set(node, nowMs);
    // Forget the agents that have stopped polling. One entry beyond the limit is kept, to show that it is exceeded.
    for (const [other, atMs] of lastPollMs) {
      if (nowMs - atMs <= ROLL_CALL.heardMs && lastPollMs.size <= ROLL_CALL.agentsMax + 1) break;
      lastPollMs.delete(other);
    }
    if (lastPollMs.size > ROLL_CALL.agentsMax) return undefined;
    return { nodes: [...lastPollMs.keys()], isWhole: nowMs - this.#beganMs >= ROLL_CALL.heardMs };
  }
}

/** The worker's side, which keeps the latest roll from each router. */
export class Rolls {
  /** `atMs` is when the roll arrived, and `sinceMs` is since when the router has responded without a break. */
  readonly #byRouter = new Map<string, { readonly roll: Roll; readonly atMs: number; readonly sinceMs: number }>();

  /** Records a router's response. `roll` is undefined if the router provided none. */
  note(router: string, roll: Roll | undefined, atMs: number): void {
    if (roll === undefined) return void this.#byRouter.delete(router);
    const last = this.#byRouter.get(router);
    const isUnbroken = last !== undefined && atMs - last.atMs <= ROLL_CALL.validMs;
    const sinceMs = isUnbroken ? last.sinceMs : atMs;
    // If this agent could not reach the router, the others may not have either, and they need time to poll it again.
    const isWhole = roll.isWhole && atMs - sinceMs >= ROLL_CALL.heardMs;
    this.#byRouter.set(router, { roll: { ...roll, isWhole }, atMs, sinceMs });
  }

  /** Combines the rolls of all routers. Returns undefined if no router has responded recently. */
  at(nowMs: number): Roll | undefined {
    for (const [router, { atMs }] of this.#byRouter)
      if (nowMs - atMs > ROLL_CALL.validMs) this.#byRouter.delete(router);
    const rolls = [...this.#byRouter.values()].map(({ roll }) => roll);
    if (rolls.length === 0) return undefined;
    return { nodes: rolls.flatMap(({ nodes }) => nodes), isWhole: rolls.some(({ isWhole }) => isWhole) };
  }
}
