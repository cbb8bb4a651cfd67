/**
 * Decides which workers of a region are down, from what one agent sees of the others. Nothing is written to the database: when a worker's
 * agent returns, its machines count again at once.
 */
import type { Bar } from "./out.js";

/** An agent of the region, as another one sees it. */
export interface AgentSeen {
  readonly node: string;
  /** Undefined for an agent of an earlier release, which does not name it. */
  readonly worker: string | undefined;
  /** Undefined if membership does not know the agent. */
  readonly state: "alive" | "suspect" | "dead" | "left" | undefined;
  /** False once the agent was evicted. */
  readonly isEnlisted: boolean;
  /** It was dead when this agent last ran. */
  readonly wasDead?: boolean;
  /** This copy may lack changes that the agent has made while it was away. */
  readonly isBehind?: boolean;
  /** A restore has dropped it, and its host is expected back: the time since the first host returned. */
  readonly awaitedForMs?: number | undefined;
  /** An operator takes its host to another region, and its machines run on meanwhile. */
  readonly isInTransfer?: boolean;
  /** The agent has given its worker another name since. */
  readonly isFormerName?: boolean;
  /** The departure that the region has recorded. It outlasts restarts, and membership's memory. */
  readonly departure?: { readonly how: "left" | "dead"; readonly agoMs: number } | undefined;
}

export interface WorkerHealthConfig {
  /** An agent that left counts as down after this time: every restart and upgrade announces a departure. */
  readonly leftForMs: number;
  /** After its own start, an agent needs this long to hear of all others. */
  readonly unheardForMs: number;
}

const defaultWorkerHealthConfig: WorkerHealthConfig = { leftForMs: 60_000, unheardForMs: 20_000 };

export interface Absence {
  /** How its agent went, as earlier releases are told. */
  readonly state: "dead" | "left";
  /** Undefined while the agent is only silent. */
  readonly bar: Extract<Bar, "evicted" | "left" | "renamed"> | undefined;
  /** The region has recorded it, so the absence is not only this agent's view. */
  readonly isRecorded: boolean;
  /** The silent agent departed over an hour ago. */
  readonly isLongGone?: true;
}

export interface NodeAbsence extends Pick<Absence, "isRecorded"> {
  /** Since when this agent has missed the node, by its monotonic clock. */
  readonly sinceMs: number;
}

/** Workers without a running agent. */
export type WorkersDown = ReadonlyMap<string, Absence>;

/** Of several agents with one worker's name, the likeliest to return speaks for it. */
const LIKELIEST_FIRST: readonly Absence["bar"][] = [undefined, "left", "renamed", "evicted"];

const LONG_GONE_MS = 3_600_000;
const CATCHING_UP: Absence = { state: "dead", bar: "evicted", isRecorded: true };

export class WorkerHealth {
  readonly #config: WorkerHealthConfig;
  /** Since when an agent has been away without being dead. */
  readonly #awaySince = new Map<string, number>();
  readonly #missedSince = new Map<string, number>();
  readonly #absent = new Map<string, NodeAbsence>();
  readonly #overdue = new Set<string>();
  /** Agents that were evicted while they were away, until their changes have arrived. */
  readonly #evicted = new Set<string>();
  #isWaiting = false;

  constructor(config: WorkerHealthConfig = defaultWorkerHealthConfig) {
    this.#config = config;
  }

  /** The last look has given an absent agent more time, so the answer will change by itself. */
  get isWaiting(): boolean {
    return this.#isWaiting;
  }

  /** Undefined if the node counted as up at the last look that included it. */
  absenceOf(node: string): NodeAbsence | undefined {
    return this.#absent.get(node);
  }

  /** Whether the node has been silent for longer than a restart takes, even if this agent may be the isolated one. */
  isOverdue(node: string): boolean {
    return this.#overdue.has(node);
  }

  /** `agents` are all enlisted ones with this agent, and any others together with all agents of the same worker. */
  look(agents: readonly AgentSeen[], nowMs: number): WorkersDown {
    // An agent that sees fewer than half of its region may be the isolated one. Agents that have departed say nothing about that.
    const enlisted = agents.filter(
      (it) => it.isEnlisted && it.state !== "left" && (it.departure === undefined || isVisible(it)),
    );
    const isInDoubt = enlisted.filter(isVisible).length * 2 < enlisted.length;
    const down = new Map<string, Absence>();
    const up = new Set<string>();
    this.#isWaiting = false;
    for (const agent of agents) {
      const { worker } = agent;
      const absence = this.#isUp(agent, nowMs) ? undefined : absenceOf(agent);
      this.#isWaiting ||= absence === undefined && !isVisible(agent);
      if (absence === undefined) this.#overdue.delete(agent.node);
      else this.#overdue.add(agent.node);
      const isUp = absence === undefined || (isInDoubt && !absence.isRecorded);
      const counted = isUp ? undefined : absence;
      this.#note(agent, counted, nowMs);
      const hiding = this.#isCatchingUp(agent, absence) ? CATCHING_UP : counted;
      if (worker === undefined) continue;
      if (hiding === undefined) up.add(worker);
      else if (isLikelier(hiding, down.get(worker))) down.set(worker, hiding);
    }
    for (const worker of up) down.delete(worker);
    return down;
  }

  /**
   * The rows of an evicted worker may be days old, and no list's age has counted them since. So its machines stay hidden after its
   * return, until its changes have arrived. Its host counts as up meanwhile, since lag removes nothing.
   */
  #isCatchingUp({ node, isBehind, awaitedForMs }: AgentSeen, absence: Absence | undefined): boolean {
    if (absence?.bar === "evicted" && awaitedForMs === undefined) this.#evicted.add(node);
    if (absence !== undefined) return false;
    if (isBehind !== true) this.#evicted.delete(node);
    this.#isWaiting ||= this.#evicted.has(node);
    return this.#evicted.has(node);
  }

  #note(agent: AgentSeen, absence: Absence | undefined, nowMs: number): void {
    const { node } = agent;
    const sinceMs = this.#missedSince.get(node) ?? nowMs;
    if (isVisible(agent)) this.#missedSince.delete(node);
    else this.#missedSince.set(node, sinceMs);
    if (absence === undefined) this.#absent.delete(node);
    else this.#absent.set(node, { sinceMs, isRecorded: absence.isRecorded });
  }

  #isUp(agent: AgentSeen, nowMs: number): boolean {
    const { node, isEnlisted, departure } = agent;
    const state = lastState(agent);
    // The hosts of a restored region return one by one, and the first must not get the traffic of all.
    if (state === undefined && !isEnlisted && (agent.awaitedForMs ?? Infinity) < this.#config.unheardForMs) return true;
    if (isEnlisted && state === "left" && agent.isInTransfer === true) return true;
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

function lastState({ state, departure, wasDead }: AgentSeen): AgentSeen["state"] {
  return state ?? departure?.how ?? (wasDead === true ? "dead" : undefined);
}

function absenceOf(agent: AgentSeen): Absence {
  const state = lastState(agent) === "left" ? "left" : "dead";
  if (!agent.isEnlisted) return { state, bar: agent.isFormerName === true ? "renamed" : "evicted", isRecorded: true };
  if (state === "left") return { state, bar: "left", isRecorded: true };
  const isLongGone = (agent.departure?.agoMs ?? 0) > LONG_GONE_MS;
  return { state, bar: undefined, isRecorded: agent.departure !== undefined, ...(isLongGone && { isLongGone }) };
}

function isLikelier(one: Absence, other: Absence | undefined): boolean {
  if (other === undefined) return true;
  if (one.bar === other.bar) return !one.isRecorded || (other.isLongGone === true && one.isLongGone !== true);
  return LIKELIEST_FIRST.indexOf(one.bar) < LIKELIEST_FIRST.indexOf(other.bar);
}

function isVisible({ state }: AgentSeen): boolean {
  return state === "alive" || state === "suspect";
}
