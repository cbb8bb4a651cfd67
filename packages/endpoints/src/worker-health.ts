/**
 * Tracks the state of every host in a region from one agent's point of view, and reports which workers are down.
 * `judgeHost` decides each state. This class gathers its evidence, and keeps its verdicts for the next evaluation.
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
} from "./host-states.ts";
import { type HostVerdict, judgeHost } from "./host-verdict.ts";
import type { Exclusion } from "./out.ts";
import { RegionReach } from "./region-reach.ts";
import type { Roll } from "./router-rolls.ts";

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

const MERELY_UNREACHABLE = undefined;
const LIKELIEST_FIRST: readonly Absence["exclusion"][] = [MERELY_UNREACHABLE, "left", "renamed", "evicted"];
const LONG_GONE_MS = 3_600_000;

export class WorkerHealth {
  readonly reach = new RegionReach();
  readonly #contacts = new Map<string, HostContact>();
  /** The presences by contact alone. */
  readonly #presences = new Map<string, Presence>();
  readonly #verdicts = new Map<string, HostVerdict>();
  readonly #absences = new Map<string, NodeAbsence | undefined>();
  readonly #definitelyDown: Set<string>;
  #unanswering: ReadonlySet<string> = new Set();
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
    // Observe all hosts before judging any. A replacement for `iad-3` is `waiting` while the old `iad-3` is `up`, so
    // one host's state can depend on another host's presence.
    const hosts = agents.map((agent) => this.#observe(agent, nowMs));
    this.reach.update(hosts, nowMs, askRouters, (node) => this.stateOf(node) === "doubted");
    const probed = new Set(this.reach.hostsToProbe);
    const judged = hosts.map((host) => {
      const { node } = host.agent;
      const probe = probed.has(node) ? probeVerdictOf(node) : undefined;
      return { agent: host.agent, verdict: this.#judge(host, nowMs, probe) };
    });
    this.#unanswering = new Set(judged.flatMap(({ agent, verdict }) => (verdict.isUnanswering ? agent.node : [])));
    this.#mayChangeWithTime = this.reach.mayChangeWithTime || judged.some((it) => it.verdict.mayChangeWithTime);
    // If a router has responded, its roll call is a second witness.
    return findDownWorkers(
      judged.map(({ agent, verdict }) => ({ agent, presence: verdict.forTraffic })),
      this.reach.roll === undefined ? this.#unanswering : new Set(),
    );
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
    // A new node needs a provisional state, because `askRouters` may throw, or may ask for the state.
    return this.#verdicts.get(node)?.state ?? (this.#presences.has(node) ? "awaited" : undefined);
  }

  /** Whether the machines that came from this node can be healthy. */
  getsTraffic(node: string): boolean {
    return this.#verdicts.get(node)?.getsTraffic ?? this.#presences.has(node);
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
    const presence = this.#contactWith(agent.node).observe(facts, nowMs);
    this.#presences.set(agent.node, presence);
    return { agent, presence };
  }

  #judge({ agent, presence }: ObservedHost, nowMs: number, probe: ProbeVerdict | undefined): HostVerdict {
    const { node } = agent;
    const unreachableForMs = this.#contactWith(node).unreachableForMs(nowMs);
    const isNameHeld = nameHolderAmong(agent.olderNodes, this.#presences) !== undefined;
    const { forRemoval, forTraffic } = this.#verdicts.get(node) ?? {};
    const verdict = judgeHost(
      { agent, presence, nowMs, unreachableForMs, reach: this.reach, probe, isNameHeld },
      { forRemoval, forTraffic, isDefinitelyDown: this.#definitelyDown.has(node) },
    );
    this.#verdicts.set(node, verdict);
    this.#absences.set(node, this.#currentAbsence({ agent, presence: verdict.forRemoval }, nowMs));
    if (verdict.isDefinitelyDown) this.#definitelyDown.add(node);
    else this.#definitelyDown.delete(node);
    return verdict;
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
