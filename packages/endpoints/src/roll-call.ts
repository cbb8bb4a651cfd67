/**
 * Tells an agent that hears less than half of its region whether the others have ended, or only gossip is cut. Every such agent asks all
 * routers again and again, and each router answers with the agents of that region which have asked it lately.
 */

export const ROLL_CALL = {
  /** The pause between an agent's questions while most hosts of its region are silent. */
  askEveryMs: 2000,
  /** A router names the agents that have asked within this time. */
  heardMs: 10_000,
  /** An answer counts for this long. */
  validMs: 6000,
  /** A router gives no roll for a region with more callers, and a larger minority asks for none. Its agents then keep their doubt. */
  agentsMax: 64,
} as const;

export interface Roll {
  readonly nodes: readonly string[];
  /** The router has run, and has answered this agent, for long enough to have heard every agent that asks. */
  readonly isWhole: boolean;
}

/** At a router. */
export class RollCall {
  readonly #beganMs: number;
  /** By region and node, when it last asked, the longest ago first. */
  readonly #askedMs = new Map<string, Map<string, number>>();

  constructor(nowMs: number) {
    this.#beganMs = nowMs;
  }

  /** Notes the caller, whose certificate names its region and node. */
  answer(region: string, node: string, nowMs: number): Roll | undefined {
    const asked = this.#askedMs.get(region) ?? new Map<string, number>();
    asked.delete(node);
    this.#askedMs.set(region, asked.set(node, nowMs));
    for (const [other, atMs] of asked) {
      if (nowMs - atMs <= ROLL_CALL.heardMs && asked.size <= ROLL_CALL.agentsMax + 1) break;
      asked.delete(other);
    }
    if (asked.size > ROLL_CALL.agentsMax) return undefined;
    return { nodes: [...asked.keys()], isWhole: nowMs - this.#beganMs >= ROLL_CALL.heardMs };
  }
}

/** At a worker: the latest answers of all routers. */
export class Rolls {
  readonly #byRouter = new Map<string, { readonly roll: Roll; readonly atMs: number; readonly sinceMs: number }>();

  note(router: string, roll: Roll | undefined, atMs: number): void {
    if (roll === undefined) return void this.#byRouter.delete(router);
    const last = this.#byRouter.get(router);
    const sinceMs = last !== undefined && atMs - last.atMs <= ROLL_CALL.validMs ? last.sinceMs : atMs;
    // The other agents may have missed this router for as long as this one has, and need time to ask it again.
    const isWhole = roll.isWhole && atMs - sinceMs >= ROLL_CALL.heardMs;
    this.#byRouter.set(router, { roll: { ...roll, isWhole }, atMs, sinceMs });
  }

  /** The nodes that any router hears. Undefined if none has answered lately. */
  at(nowMs: number): Roll | undefined {
    for (const [router, { atMs }] of this.#byRouter)
      if (nowMs - atMs > ROLL_CALL.validMs) this.#byRouter.delete(router);
    const rolls = [...this.#byRouter.values()].map(({ roll }) => roll);
    if (rolls.length === 0) return undefined;
    return { nodes: rolls.flatMap(({ nodes }) => nodes), isWhole: rolls.some(({ isWhole }) => isWhole) };
  }
}
