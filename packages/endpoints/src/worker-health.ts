/**
 * Tracks the state of every host in a region from one agent's point of view, and reports which workers are down.
 *
 * If one of 10 hosts becomes unreachable, it is `silent`, and its machines lose their traffic. If 7 do, this agent is
 * in a _minority_, and may itself be the isolated one. An unreachable host that may still be running is then only
 * `doubted`, and keeps its traffic. Two steps tell which hosts those are:
 *
 * 1. Gossip and the routers' roll call give a first verdict. Absences, and with them all removals, follow only this.
 * 2. Without a majority, a probe of the host's API port may change `silent` to `doubted`, or the reverse.
 */
import type { ProbeVerdict } from "./host-probes.ts";
import {
  type AgentSeen,
  HOST_STATES,
  HostContact,
  type HostState,
  lastKnownStateOf,
  nameHolderAmong,
  type ObservedHost,
  type Presence,
  stateOf,
} from "./host-states.ts";
import type { Exclusion } from "./out.ts";
import { isSeenOnlyByRouters, RegionReach } from "./region-reach.ts";
import { type Roll, ROLL_CALL } from "./router-rolls.ts";

/** Workers without a running agent. */
export type WorkersDown = ReadonlyMap<string, Absence>;

export interface Absence {
  /** How the worker's agent went away, as the API's field `hosts` says it. */
  readonly state: "dead" | "left";
  /** Why its machines must not be used at all. Undefined while the agent is merely unreachable. */
  readonly exclusion: Extract<Exclusion, "evicted" | "left" | "renamed"> | undefined;
  /** The region's replicated database confirms the absence, so it is not only this agent's observation. */
  readonly isRecorded: boolean;
  /** The agent is unreachable, and its departure was recorded over an hour ago. */
  readonly isLongGone?: true;
  /** Only this agent's own probes say that the worker is down, and no router has confirmed that. */
  readonly isMerelyUnreached?: true;
}

/** What an agent without a majority can consult. */
export interface Witnesses {
  /** Is called only while most hosts are unreachable. */
  readonly askRouters?: () => Roll | undefined;
  readonly probeVerdictOf?: (node: string) => ProbeVerdict | undefined;
}

export interface NodeAbsence extends Pick<Absence, "isRecorded"> {
  /** When this agent lost contact with the node, by its monotonic clock. */
  readonly sinceMs: number;
}

const WAIT_FOR_ROUTERS_MS = ROLL_CALL.validMs;
/** These presences end by themselves, for example when a grace period runs out. */
const TRANSIENT_PRESENCES: readonly Presence[] = ["awaited", "restarting", "catching-up"];

/** How long a host must be silent to be definitely down. An isolated agent notices its isolation sooner than this. */
const SURE_AFTER_MS = 60_000;
/** How long a running host may take to notice a network partition, and to appear on the roll. */
const TIME_TO_JOIN_ROLL_MS = ROLL_CALL.heardMs;

const MERELY_UNREACHABLE = undefined;
const LIKELIEST_FIRST: readonly Absence["exclusion"][] = [MERELY_UNREACHABLE, "left", "renamed", "evicted"];
const LONG_GONE_MS = 3_600_000;

export class WorkerHealth {
  readonly reach = new RegionReach();
  readonly #contacts = new Map<string, HostContact>();
  /** The presences after the first step. */
  readonly #presences = new Map<string, Presence>();
  readonly #states = new Map<string, HostState>();
  readonly #absences = new Map<string, NodeAbsence | undefined>();
  /**
   * The silent hosts that are never doubted. Say iad-3 dies at 9:00, and at 10:00 this agent loses contact with most of
   * its region. It keeps sending traffic to the hosts that it cannot reach, but must still leave out iad-3.
   */
  readonly #definitelyDown: Set<string>;
  /** The hosts that are silent only because they reply to no probe. */
  #unanswering: ReadonlySet<string> = new Set();
  /** The hosts that were silent at the end of the last evaluation. */
  #silent: ReadonlySet<string> = new Set();
  #mayChangeWithTime = false;

  /** `downInLastRun` is the list that this agent saved from `definitelyDownNodes` before its restart. */
  constructor(downInLastRun: readonly string[] = []) {
    this.#definitelyDown = new Set(downInLastRun);
  }

  /**
   * Updates the hosts' states, and returns the workers that are down. `agents` must include this agent and all others
   * that have not been evicted. If it includes an evicted agent, it must include all agents with that worker name.
   */
  evaluate(agents: readonly AgentSeen[], nowMs: number, witnesses: Witnesses = {}): WorkersDown {
    const { askRouters = () => undefined, probeVerdictOf = () => undefined } = witnesses;
    // Give each new node a provisional state first, because `askRouters` may throw, or may call `this.stateOf`.
    for (const { node } of agents) if (!this.#states.has(node)) this.#states.set(node, "awaited");
    // Compute all presences before any final state. A replacement for `iad-3` is `waiting` while the old `iad-3` is
    // `up`, so one host's state can depend on another host's presence.
    const hosts = agents.map((agent) => this.#observe(agent, nowMs));
    this.reach.update(hosts, nowMs, askRouters, (node) => this.#states.get(node) === "doubted");
    this.#mayChangeWithTime = this.reach.mayChangeWithTime;
    for (const host of hosts) this.#settlePresence(host, nowMs);
    for (const host of hosts) this.#absences.set(host.agent.node, this.#currentAbsence(host, nowMs));
    this.#applyProbes(hosts, probeVerdictOf);
    this.#keepSilentDuringSuspicions(hosts);
    for (const host of hosts) this.#states.set(host.agent.node, stateOf(host, this.#presences));
    // If a router has responded, its roll call is a second witness.
    return findDownWorkers(hosts, this.reach.roll === undefined ? this.#unanswering : new Set());
  }

  /** The agent saves this list for its next run. */
  get definitelyDownNodes(): readonly string[] {
    return [...this.#definitelyDown, ...this.#unanswering];
  }

  /** Whether this agent is in a minority, and a router is telling it which other agents are still running. */
  get hasRollCall(): boolean {
    return this.reach.minoritySinceMs !== undefined && this.reach.roll !== undefined;
  }

  /**
   * Whether the result may change with time alone, because a host is in a grace period or the routers are being asked.
   */
  get mayChangeWithTime(): boolean {
    return this.#mayChangeWithTime;
  }

  /** Returns the node's state, or undefined if the node has never been evaluated. */
  stateOf(node: string): HostState | undefined {
    return this.#states.get(node);
  }

  /** Returns the first of these nodes whose state lets it hold its worker name. */
  nameHolderAmong(nodes: readonly string[]): string | undefined {
    return nameHolderAmong(nodes, this.#presences);
  }

  /** Returns the node's absence, or undefined unless its presence is `silent`, `stopped` or `gone`. */
  absenceOf(node: string): NodeAbsence | undefined {
    return this.#absences.get(node);
  }

  /** Since when gossip has not reached the node, by this agent's monotonic clock. */
  unreachableSinceMs(node: string): number | undefined {
    return this.#contacts.get(node)?.unreachableSinceMs;
  }

  #observe(agent: AgentSeen, nowMs: number): ObservedHost {
    // After this agent restarts, each host gets a grace period to make contact. A host that was already down before the
    // restart must get no grace period, so it is marked as `wasDead`.
    const facts = this.#definitelyDown.has(agent.node) ? { ...agent, wasDead: true } : agent;
    return { agent, presence: this.#contactWith(agent.node).observe(facts, nowMs) };
  }

  #applyProbes(hosts: readonly ObservedHost[], verdictOf: (node: string) => ProbeVerdict | undefined): void {
    const probed = new Set(this.reach.hostsToProbe);
    const unanswering = new Set<string>();
    for (const host of hosts) {
      const { node } = host.agent;
      const verdict = probed.has(node) ? verdictOf(node) : undefined;
      const isOnRoll = this.reach.roll?.nodes.includes(node) === true;
      if (host.presence === "silent" && verdict === "replies") host.presence = "doubted";
      if (host.presence === "doubted" && verdict === "unanswered" && !isOnRoll) {
        host.presence = "silent";
        unanswering.add(node);
      }
    }
    this.#unanswering = unanswering;
  }

  /** A silent host's rows may be long outdated, so a brief suspicion of another host must not bring them back. */
  #keepSilentDuringSuspicions(hosts: readonly ObservedHost[]): void {
    if (this.reach.isMerelySuspecting)
      for (const host of hosts)
        if (host.presence === "doubted" && this.#silent.has(host.agent.node)) host.presence = "silent";
    this.#silent = new Set(hosts.flatMap(({ agent, presence }) => (presence === "silent" ? agent.node : [])));
  }

  /** Records the host's presence. In a minority, `silent` changes to `doubted` if the host may still be running. */
  #settlePresence(host: ObservedHost, nowMs: number): void {
    const { node } = host.agent;
    this.#updateDefinitelyDown(host, nowMs);
    const isUncertain = host.presence === "silent" && this.#mayBeRunning(host);
    if (isUncertain || TRANSIENT_PRESENCES.includes(host.presence)) this.#mayChangeWithTime = true;
    if (isUncertain && this.#getsBenefitOfDoubt(node, nowMs)) host.presence = "doubted";
    this.#presences.set(node, host.presence);
  }

  /** Without new evidence, the earlier verdict stands. */
  #updateDefinitelyDown(host: ObservedHost, nowMs: number): void {
    const { node, departure } = host.agent;
    // A host with a departure needs no entry, because `#mayBeRunning` reads the departure itself.
    if (host.presence !== "silent" || departure !== undefined || isSeenOnlyByRouters(host, this.reach.roll))
      this.#definitelyDown.delete(node);
    else if (this.#isSilenceConclusive(node, nowMs)) this.#definitelyDown.add(node);
  }

  #isSilenceConclusive(node: string, nowMs: number): boolean {
    // This agent reaches at least half of its region, so a long silence is the host's fault.
    if (this.reach.minoritySinceMs === undefined)
      return this.#contactWith(node).unreachableForMs(nowMs) >= SURE_AFTER_MS;
    // This agent may be isolated. A host that is not on the roll is down only if it has had time to get onto it.
    return this.reach.roll?.isWhole === true && nowMs - this.reach.minoritySinceMs >= TIME_TO_JOIN_ROLL_MS;
  }

  #mayBeRunning(host: ObservedHost): boolean {
    // A host with a departure is down, unless the roll shows otherwise.
    if (host.agent.departure !== undefined) return isSeenOnlyByRouters(host, this.reach.roll);
    return !this.#definitelyDown.has(host.agent.node);
  }

  /** Whether a silent host that may still be running should get traffic. */
  #getsBenefitOfDoubt(node: string, nowMs: number): boolean {
    if (this.reach.minoritySinceMs === undefined) return false; // An agent that reaches half trusts its own view.
    const previousPresence = this.#presences.get(node);
    // The host has only just fallen silent, or was already doubted. This agent's isolation may be the only cause.
    if (previousPresence !== "silent") return true;
    // The host was already silent, and has lost its traffic. When most hosts really die at once, some fall silent
    // before this agent notices the minority, and their traffic must not return. So the host gets traffic again only if
    // it is on the roll, or if no router responds in time, which suggests that this agent is the isolated one.
    if (this.reach.roll !== undefined) return this.reach.roll.nodes.includes(node);
    return nowMs - this.reach.minoritySinceMs >= WAIT_FOR_ROUTERS_MS;
  }

  #currentAbsence(host: ObservedHost, nowMs: number): NodeAbsence | undefined {
    const countsAsAbsent = HOST_STATES[host.presence].isMissed;
    if (!countsAsAbsent) return undefined;
    const sinceMs = this.#contactWith(host.agent.node).unreachableSinceMs ?? nowMs;
    return { sinceMs, isRecorded: isAbsenceRecorded(host) };
  }

  #contactWith(node: string): HostContact {
    let contact = this.#contacts.get(node);
    if (contact === undefined) {
      contact = new HostContact();
      this.#contacts.set(node, contact);
    }
    return contact;
  }
}

/**
 * Machine rows name a worker, and several hosts can have had that name, for example after a host was replaced. A worker
 * is up if any of its hosts is. Otherwise, the host that is likeliest to return determines how it is reported.
 *
 * For example, the old `iad-3` was evicted, and its replacement has just become unreachable. The worker is reported as
 * merely unreachable, so an app without healthy machines may still fall back on it.
 */
function findDownWorkers(hosts: readonly ObservedHost[], merelyUnreached: ReadonlySet<string>): WorkersDown {
  const down = new Map<string, Absence>();
  const up = new Set<string>();
  for (const host of hosts) {
    const { worker } = host.agent;
    if (worker === undefined) continue;
    if (HOST_STATES[host.presence].traffic === "yes") {
      up.add(worker);
      continue;
    }
    const absence = describeAbsence(host);
    if (!isLikelierToReturn(absence, down.get(worker))) continue;
    down.set(worker, merelyUnreached.has(host.agent.node) ? { ...absence, isMerelyUnreached: true } : absence);
  }
  for (const worker of up) down.delete(worker);
  return down;
}

function describeAbsence(host: ObservedHost): Absence {
  const { agent, presence } = host;
  const isRecorded = isAbsenceRecorded(host);
  // A host that is back still counts as evicted until its changes have arrived.
  if (presence === "catching-up") return { state: "dead", exclusion: "evicted", isRecorded };
  const state = lastKnownStateOf(agent) === "left" ? "left" : "dead";
  if (presence === "gone") return { state, exclusion: agent.isFormerName === true ? "renamed" : "evicted", isRecorded };
  if (presence === "stopped") return { state, exclusion: "left", isRecorded };
  const isLongGone = (agent.departure?.agoMs ?? 0) > LONG_GONE_MS;
  if (isLongGone) return { state, exclusion: MERELY_UNREACHABLE, isRecorded, isLongGone };
  return { state, exclusion: MERELY_UNREACHABLE, isRecorded };
}

/** Evictions and clean stops always count as recorded. An unreachable host needs a record of its departure. */
function isAbsenceRecorded({ agent, presence }: ObservedHost): boolean {
  return presence !== "silent" || agent.departure !== undefined;
}

/** The exclusion decides. Among equals, an unrecorded absence comes first, then a recent one, then a long one. */
function isLikelierToReturn(one: Absence, other: Absence | undefined): boolean {
  if (other === undefined) return true;
  if (one.exclusion !== other.exclusion) {
    return LIKELIEST_FIRST.indexOf(one.exclusion) < LIKELIEST_FIRST.indexOf(other.exclusion);
  }
  if (!one.isRecorded) return true;
  return other.isLongGone === true && one.isLongGone !== true;
}
