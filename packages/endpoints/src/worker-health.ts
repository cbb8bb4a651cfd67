/** Follows the states of a region's hosts at one agent, and tells which workers are down. `host-states.ts` has the states. */
import {
  type AgentSeen,
  holderAmong,
  HOST_STATES,
  type HostState,
  isHeard,
  lastWordOf,
  type Presence,
  presenceOf,
  stateOf,
  votes,
} from "./host-states.js";
import type { Exclusion } from "./out.js";
import { type Roll, ROLL_CALL } from "./roll-call.js";

export interface Absence {
  /** How its agent went, as earlier releases are told. */
  readonly state: "dead" | "left";
  /** Undefined while the agent is only silent. */
  readonly exclusion: Extract<Exclusion, "evicted" | "left" | "renamed"> | undefined;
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
const LIKELIEST_FIRST: readonly Absence["exclusion"][] = [undefined, "left", "renamed", "evicted"];

const LONG_GONE_MS = 3_600_000;
/** An agent that is cut off declares its peers dead one after the other, and knows within this time that it has lost most of them. */
const SURE_AFTER_MS = 60_000;

/** What this agent knows of another, from the last look that included it. */
interface Known {
  unheardSinceMs: number | undefined;
  wasEvicted: boolean;
  state: HostState;
  absence: NodeAbsence | undefined;
}

export class WorkerHealth {
  readonly #known = new Map<string, Known>();
  readonly #presences = new Map<string, Presence>();
  readonly #surelySilent: Set<string>;
  #minoritySinceMs: number | undefined;
  #isWitnessed = false;
  #isWaiting = false;

  /** `surelySilent` is that of this agent's last run. */
  constructor(surelySilent: readonly string[] = []) {
    this.#surelySilent = new Set(surelySilent);
  }

  /** Nodes that no doubt brings back, although the region could not record their departure. */
  get surelySilent(): readonly string[] {
    return [...this.#surelySilent];
  }

  /** Since when this agent hears less than half of the voters. */
  get minoritySinceMs(): number | undefined {
    return this.#minoritySinceMs;
  }

  /** It is in a minority, and a router tells it which of the others still run. */
  get isWitnessed(): boolean {
    return this.#isWitnessed;
  }

  /** The last look has given an absent agent more time, or waits for the routers' word, so the answer may change by itself. */
  get isWaiting(): boolean {
    return this.#isWaiting;
  }

  /** Undefined for a node that no look has included. */
  stateOf(node: string): HostState | undefined {
    return this.#known.get(node)?.state;
  }

  /** The first of these nodes that holds its name. */
  holderAmong(nodes: readonly string[]): string | undefined {
    return holderAmong(nodes, this.#presences);
  }

  /** Undefined unless the node is missed. */
  absenceOf(node: string): NodeAbsence | undefined {
    return this.#known.get(node)?.absence;
  }

  /** `agents` are all enlisted ones with this agent, and any others together with all agents of the same worker. */
  look(agents: readonly AgentSeen[], nowMs: number, askRouters: () => Roll | undefined = () => undefined): WorkersDown {
    const seen = agents.map((agent) => ({ agent, presence: this.#notePresence(agent, nowMs) }));
    const { isMinority, roll, isAsking } = census(seen, askRouters);
    this.#minoritySinceMs = isMinority ? (this.#minoritySinceMs ?? nowMs) : undefined;
    this.#isWitnessed = isMinority && roll !== undefined;
    this.#isWaiting = isAsking;
    for (const it of seen) {
      const { node, departure } = it.agent;
      const isUnrecorded = it.presence === "silent" && departure === undefined;
      if (isUnrecorded && this.#isSure(node, roll, nowMs)) this.#surelySilent.add(node);
      else this.#surelySilent.delete(node);
      const isUnsure = isUnrecorded ? !this.#surelySilent.has(node) : isRolled(it, roll);
      if (isUnsure && isMinority && !this.#staysSilent(node, roll, nowMs)) it.presence = "doubted";
      this.#isWaiting ||= isUnsure || ["awaited", "restarting", "catching-up"].includes(it.presence);
      this.#presences.set(node, it.presence);
    }
    const down = new Map<string, Absence>();
    const up = new Set<string>();
    for (const { agent, presence } of seen) {
      const absence = HOST_STATES[presence].traffic === "yes" ? undefined : absenceOf(agent, presence);
      const known = this.#knownOf(agent.node);
      const isMissed = absence !== undefined && HOST_STATES[presence].isMissed;
      known.state = stateOf(agent, this.#presences);
      known.absence = isMissed ? { sinceMs: known.unheardSinceMs ?? nowMs, isRecorded: absence.isRecorded } : undefined;
      if (agent.worker === undefined) continue;
      if (absence === undefined) up.add(agent.worker);
      else if (isLikelier(absence, down.get(agent.worker))) down.set(agent.worker, absence);
    }
    for (const worker of up) down.delete(worker);
    return down;
  }

  /** Doubt keeps what passed, and revives nothing. Only the host itself does that, by reaching this agent or a router. */
  #isSure(node: string, roll: Roll | undefined, nowMs: number): boolean {
    if (roll?.nodes.includes(node) === true) return false;
    if (this.#surelySilent.has(node)) return true;
    if (this.#minoritySinceMs === undefined)
      return nowMs - (this.#knownOf(node).unheardSinceMs ?? nowMs) >= SURE_AFTER_MS;
    // A host that runs behind the cut has noticed it at about the same time, and has asked the routers since.
    return roll?.isWhole === true && nowMs - this.#minoritySinceMs >= ROLL_CALL.heardMs;
  }

  /**
   * When most hosts die at once, some are declared dead before this agent notices that it is in a minority. They stay hidden while the
   * routers do not name them, and for the moment that the routers need to answer.
   */
  #staysSilent(node: string, roll: Roll | undefined, nowMs: number): boolean {
    if (this.#presences.get(node) !== "silent") return false;
    if (roll !== undefined) return !roll.nodes.includes(node);
    return nowMs - (this.#minoritySinceMs ?? nowMs) < ROLL_CALL.validMs;
  }

  #notePresence(seen: AgentSeen, nowMs: number): Presence {
    const agent = this.#surelySilent.has(seen.node) ? { ...seen, wasDead: true } : seen;
    const known = this.#knownOf(agent.node);
    known.unheardSinceMs = isHeard(agent) ? undefined : (known.unheardSinceMs ?? nowMs);
    const presence = presenceOf(agent, {
      awayForMs: nowMs - (known.unheardSinceMs ?? nowMs),
      wasEvicted: known.wasEvicted,
    });
    if (presence === "gone") known.wasEvicted ||= agent.isFormerName !== true && agent.awaitedForMs === undefined;
    else if (!HOST_STATES[presence].isMissed) known.wasEvicted = presence === "catching-up";
    return presence;
  }

  #knownOf(node: string): Known {
    const known = this.#known.get(node) ?? {
      unheardSinceMs: undefined,
      wasEvicted: false,
      state: "awaited",
      absence: undefined,
    };
    this.#known.set(node, known);
    return known;
  }
}

interface Seen {
  readonly agent: AgentSeen;
  readonly presence: Presence;
}

/**
 * A firewall may close gossip host by host, and each shrinking majority records a departure. So the routers are asked as soon as most hosts
 * are silent, recorded or not, and a host that they hear counts again.
 */
function census(seen: readonly Seen[], askRouters: () => Roll | undefined) {
  const voters = seen.filter(({ agent, presence }) => votes(agent, presence));
  const departed = seen.filter(({ agent, presence }) => presence === "silent" && !votes(agent, presence));
  // Suspects count as absent here. Behind a cut all peers are suspected before the first is declared dead.
  const heard = voters.filter(({ agent }) => agent.state === "alive").length;
  const isAsking = heard * 2 < voters.length + departed.length;
  const roll = isAsking ? askRouters() : undefined;
  const isMinority = heard * 2 < voters.length + departed.filter((it) => isRolled(it, roll)).length;
  return { isAsking, roll, isMinority };
}

function isRolled({ agent, presence }: Seen, roll: Roll | undefined): boolean {
  return presence === "silent" && roll?.nodes.includes(agent.node) === true;
}

function absenceOf(agent: AgentSeen, presence: Presence): Absence {
  if (presence === "catching-up") return { state: "dead", exclusion: "evicted", isRecorded: true };
  const state = lastWordOf(agent) === "left" ? "left" : "dead";
  if (presence === "gone")
    return { state, exclusion: agent.isFormerName === true ? "renamed" : "evicted", isRecorded: true };
  if (presence === "stopped") return { state, exclusion: "left", isRecorded: true };
  const isLongGone = (agent.departure?.agoMs ?? 0) > LONG_GONE_MS;
  return { state, exclusion: undefined, isRecorded: agent.departure !== undefined, ...(isLongGone && { isLongGone }) };
}

function isLikelier(one: Absence, other: Absence | undefined): boolean {
  if (other === undefined) return true;
  if (one.exclusion === other.exclusion)
    return !one.isRecorded || (other.isLongGone === true && one.isLongGone !== true);
  return LIKELIEST_FIRST.indexOf(one.exclusion) < LIKELIEST_FIRST.indexOf(other.exclusion);
}
