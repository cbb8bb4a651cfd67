/**
 * Decides which workers of a region are down, from what one agent sees of the others. Nothing is written to the database: when a worker's
 * agent returns, its machines count again at once.
 */

/** An agent of the region, as another one sees it. */
export interface AgentSeen {
  readonly node: string;
  /** Undefined for an agent of an earlier release, which does not name it. */
  readonly worker: string | undefined;
  /** Undefined if membership does not know the agent. */
  readonly state: "alive" | "suspect" | "dead" | "left" | undefined;
  /** False once the agent was evicted. */
  readonly isEnlisted: boolean;
  /** The departure that the region has recorded. It outlasts restarts, and membership's memory. */
  readonly departure?: { readonly how: "left" | "dead"; readonly agoMs: number } | undefined;
}

export interface WorkerHealthConfig {
  /** An agent that left counts as down after this time: every restart and upgrade announces a departure. */
  readonly leftForMs: number;
  /** After its own start, an agent needs this long to hear of all others. */
  readonly unheardForMs: number;
}

const defaultWorkerHealthConfig: WorkerHealthConfig = { leftForMs: 60_000, unheardForMs: 60_000 };

/** Workers without a running agent. */
export type WorkersDown = ReadonlyMap<string, "dead" | "left">;

const NONE: WorkersDown = new Map();

export class WorkerHealth {
  readonly #config: WorkerHealthConfig;
  /** Since when an agent has been away without being dead. */
  readonly #awaySince = new Map<string, number>();

  constructor(config: WorkerHealthConfig = defaultWorkerHealthConfig) {
    this.#config = config;
  }

  /** `agents` includes this agent. Call it every second: the answer also changes with time. */
  look(agents: readonly AgentSeen[], nowMs: number): WorkersDown {
    const down = new Map<string, "dead" | "left">();
    const up = new Set<string>();
    for (const agent of agents) {
      const { worker, departure, state = departure?.how } = agent;
      const isUp = this.#isUp(agent, nowMs);
      if (worker === undefined) continue;
      if (isUp) up.add(worker);
      else if (down.get(worker) !== "dead") down.set(worker, state === "left" ? "left" : "dead");
    }
    for (const worker of up) down.delete(worker);
    // An agent that sees fewer than half of its region may be the isolated one. Agents that have departed say nothing about that.
    const enlisted = agents.filter(
      (it) => it.isEnlisted && it.state !== "left" && (it.departure === undefined || isVisible(it)),
    );
    return enlisted.filter(isVisible).length * 2 < enlisted.length ? NONE : down;
  }

  #isUp(agent: AgentSeen, nowMs: number): boolean {
    const { node, isEnlisted, departure, state = departure?.how } = agent;
    // Nobody expects an evicted agent back, so it gets no time.
    if (!isEnlisted || (state !== "left" && state !== undefined)) {
      this.#awaySince.delete(node);
      return isVisible(agent);
    }
    const sinceMs = this.#awaySince.get(node) ?? nowMs;
    if (departure !== undefined && departure.agoMs >= this.#config.leftForMs) return false;
    this.#awaySince.set(node, sinceMs);
    return nowMs - sinceMs < (state === "left" ? this.#config.leftForMs : this.#config.unheardForMs);
  }
}

function isVisible({ state }: AgentSeen): boolean {
  return state === "alive" || state === "suspect";
}
