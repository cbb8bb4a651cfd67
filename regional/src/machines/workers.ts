/**
 * Tracks which of the region's workers are up, so that lookups can omit the machines of those that are down. A worker
 * is a name such as `iad-2`, which several hosts may use in succession. Each host's agent is a node with its own id.
 *
 * When gossip reports a change, for example that the node of `iad-2` is dead, a refresh runs:
 * 1. It gathers the facts about the agents from gossip and the replicated records.
 * 2. `WorkerHealth` computes each node's state, and which workers are down.
 * 3. It stores the results, and tells the listeners that `iad-2` has changed.
 *
 * An agent that reaches less than half of its region is "cut off", and cannot tell whether the other hosts are down.
 * It then consults the routers' "roll call", their list of the agents that have contacted them recently.
 *
 * The queries in the second half of the class read these results. `ops/guide/inside/hosts.md` describes the states.
 */
import { isDeepStrictEqual } from "node:util";
import {
  type Absence,
  type AgentSeen,
  HOST_STATES,
  type HostState,
  isAgentReachable,
  type NodeAbsence,
  WorkerHealth,
  type WorkersDown,
} from "@patina/endpoints";
import { type AgentFactsSource, gatherAgentFacts } from "./agent-facts.js";
import type { HostAgent, SilentNodes, RouterReports } from "./host-agent.js";
import { isDistinctHost, olderNodesOf } from "./older-hosts.js";
import { affectsWorkerNames, RefreshScope } from "./refresh-scope.js";

type Inputs = AgentFactsSource & Pick<HostAgent, "log" | "now" | "onEvent">;

/**
 * Up to this many members, each change triggers an immediate refresh. In a larger region many members change at once,
 * so one refresh handles all changes within `GATHER_MS`.
 */
const IMMEDIATE_REFRESH_MEMBERS_MAX = 64;
const GATHER_MS = 50;
const LOGGED_MAX = 100;
/** While a worker is unreachable, a refresh runs at this interval to notice when it has been gone for a long time. */
const AGEING_TICKS = 30;
const NO_ABSENT_HOSTS = "";

export class Workers {
  readonly #daemon: Inputs;
  readonly #routerReports: Pick<RouterReports, "roll">;
  readonly #savedDownNodes: SilentNodes;
  readonly #health: WorkerHealth;
  /** A region remembers every worker that it ever had, so a refresh covers only those that are in use or changed. */
  readonly #scope: RefreshScope;
  readonly #listeners = new Set<(workers: readonly string[]) => void>();
  readonly #cutOffListeners = new Set<() => void>();
  #ticks = 0;
  #refreshTimer: NodeJS.Timeout | undefined;

  // The results of the last refresh.
  readonly #down = new Map<string, Absence>();
  /** Each worker's agents, as of the last refresh that included the worker. */
  readonly #byWorker = new Map<string, { readonly agents: readonly AgentSeen[]; readonly wallMs: number }>();
  /** For each worker, its nodes that get no traffic and their states, joined into a string that is easy to compare. */
  readonly #absentHostsByWorker = new Map<string, string>();
  #isReplaced = false;
  #lastMemberCount = 0;

  constructor(daemon: Inputs, routerReports: Pick<RouterReports, "roll">, savedDownNodes: SilentNodes) {
    this.#daemon = daemon;
    this.#routerReports = routerReports;
    this.#savedDownNodes = savedDownNodes;
    this.#health = new WorkerHealth(savedDownNodes.read());
    this.#scope = new RefreshScope(daemon);
  }

  start(): void {
    this.#daemon.onEvent((event) => {
      if (event.kind === "member") {
        this.#scope.noteChangedNode(event.member.nodeId);
        this.#refreshSoon();
      } else if (event.kind === "changed") {
        for (const row of event.rows) this.#scope.noteChangedRow(row);
        if (event.rows.some(affectsWorkerNames)) this.#refreshSoon();
      }
    });
    this.#scope.includeAll();
    this.refresh();
  }

  #refreshSoon(): void {
    if (this.#lastMemberCount <= IMMEDIATE_REFRESH_MEMBERS_MAX) this.refresh();
    else this.#refreshTimer ??= setTimeout(() => this.refresh(), GATHER_MS).unref();
  }

  /** Refreshes the states if something has changed or may have timed out. Call it every second. */
  tick(): void {
    this.#ticks++;
    // A worker without an `exclusion` (such as an eviction) is merely unreachable, and is long gone after an hour.
    const mayBecomeLongGone = (it: Absence): boolean => it.exclusion === undefined && it.isLongGone === undefined;
    const isAgeCheckDue = this.#ticks % AGEING_TICKS === 0 && [...this.#down.values()].some(mayBecomeLongGone);
    const awaitsGracePeriodOrRollCall = this.#health.isWaiting;
    if (this.#scope.hasChangedNodes || awaitsGracePeriodOrRollCall || isAgeCheckDue) this.refresh();
  }

  /** Recomputes the hosts' states, and notifies the listeners of changes. */
  refresh(): void {
    const { monotonicMs: nowMs, wallMs } = this.#daemon.now();
    clearTimeout(this.#refreshTimer);
    this.#refreshTimer = undefined;
    const selection = this.#scope.beginRefresh();
    const { agents, isSelfReplaced, memberCount } = gatherAgentFacts(this.#daemon, selection, wallMs);
    this.#isReplaced = isSelfReplaced;
    this.#lastMemberCount = memberCount;

    const before = { cutOffSinceMs: this.cutOffSinceMs, hasRollCall: this.hasRollCall };
    const down = this.#findDownWorkers(agents, nowMs);
    const changed = this.#storeResults(groupByWorker(selection.workers, agents), down, wallMs);

    if (changed.length > 0) {
      const workers = changed.slice(0, LOGGED_MAX);
      this.#daemon.log.info({ workers, down: this.#down.size }, "workers went down or returned");
      for (const listener of this.#listeners) listener(changed);
    }
    if (before.cutOffSinceMs !== this.cutOffSinceMs || before.hasRollCall !== this.hasRollCall)
      for (const listener of this.#cutOffListeners) listener();
  }

  /** Also saves the nodes that are certainly down, so that this is still known after a restart. */
  #findDownWorkers(agents: readonly AgentSeen[], nowMs: number): WorkersDown {
    const certainlyDownBefore = this.#health.surelySilent;
    const down = this.#health.evaluate(agents, nowMs, () => this.#routerReports.roll());
    const certainlyDown = this.#health.surelySilent;
    if (!isDeepStrictEqual(certainlyDownBefore, certainlyDown)) this.#savedDownNodes.keep(certainlyDown);
    return down;
  }

  /** Returns the workers whose state has changed. */
  #storeResults(agentsByWorker: ReadonlyMap<string, AgentSeen[]>, down: WorkersDown, wallMs: number): string[] {
    const changed: string[] = [];
    for (const [worker, agents] of agentsByWorker) {
      if (agents.length === 0) this.#byWorker.delete(worker);
      else this.#byWorker.set(worker, { agents, wallMs });

      const whyDown = down.get(worker);
      const isDownAndEvicted = whyDown !== undefined && agents.every(({ isEnlisted: isMember }) => !isMember);
      if (agents.length === 0 || isDownAndEvicted) this.#scope.skipUntilChanged(worker);

      const hasChanged = this.#storeAbsence(worker, agents, whyDown);
      if (hasChanged) changed.push(worker);
    }
    return changed;
  }

  /**
   * `absence` says why the worker is down, and is undefined if it is up. Returns whether the absence of the worker, or
   * of one of its hosts, has changed.
   */
  #storeAbsence(worker: string, agents: readonly AgentSeen[], absence: Absence | undefined): boolean {
    const absentHosts = agents
      .flatMap(({ node }) => (this.getsTraffic(node) ? [] : `${node} ${this.stateOf(node)}`))
      .sort()
      .join();
    const hasSameAbsentHosts = absentHosts === (this.#absentHostsByWorker.get(worker) ?? NO_ABSENT_HOSTS);
    if (hasSameAbsentHosts && isDeepStrictEqual(this.#down.get(worker), absence)) return false;
    if (absentHosts === NO_ABSENT_HOSTS) this.#absentHostsByWorker.delete(worker);
    else this.#absentHostsByWorker.set(worker, absentHosts);
    if (absence === undefined) this.#down.delete(worker);
    else this.#down.set(worker, absence);
    return true;
  }

  /** Calls the listener with the workers that went down or returned. */
  onChanged(listener: (workers: readonly string[]) => void): void {
    this.#listeners.add(listener);
  }

  // Queries about any worker or node.

  get down(): WorkersDown {
    return this.#down;
  }

  /** The worker names that have at least one host which is not up. */
  get withAbsentHosts(): Iterable<string> {
    return this.#absentHostsByWorker.keys();
  }

  absenceOf(node: string): NodeAbsence | undefined {
    return this.#health.absenceOf(node);
  }

  /** A node that the region does not know is `gone`. */
  stateOf(node: string): HostState {
    return this.#health.stateOf(node) ?? "gone";
  }

  /** Whether the node is in a state in which its machines can be healthy. */
  getsTraffic(node: string): boolean {
    const { workers, owners } = this.#daemon.database;
    const state = this.stateOf(node);
    if (HOST_STATES[state].traffic !== "yes") return false;
    if (state !== "doubted") return true;
    // A `doubted` host is unreachable, but keeps its traffic because this agent is itself cut off. The exception is a
    // host whose worker name this agent has taken over, because lookups must not list the machines of both hosts.
    const sharesOurName = workers.all().get(node) === owners.self.worker;
    return !sharesOurName;
  }

  /** Every name that an agent has or had. */
  names(): string[] {
    return [...this.#byWorker.keys()];
  }

  /** The agents that have or had this worker's name. */
  agentsOf(worker: string): readonly AgentSeen[] {
    const snapshot = this.#byWorker.get(worker);
    if (snapshot === undefined) return [];
    const { agents, wallMs } = snapshot;
    return agents.map((agent) => {
      const { departure } = agent;
      if (departure === undefined) return agent;
      // The departure's age was computed at the last refresh, so add the time since then.
      return { ...agent, departure: { ...departure, agoMs: departure.agoMs + this.#daemon.now().wallMs - wallMs } };
    });
  }

  /** The nodes that have this worker's name now. */
  nodesOf(worker: string): string[] {
    return this.agentsOf(worker).flatMap(({ node, isFormerName }) => (isFormerName === true ? [] : node));
  }

  /** The nodes with this worker name whose agents are reachable. */
  reachableNodesOf(worker: string): string[] {
    return this.agentsOf(worker).flatMap((agent) => (isAgentReachable(agent) ? agent.node : []));
  }

  // Queries about this agent.

  /** True if this agent was removed, and a new host has taken its worker name. */
  get isReplaced(): boolean {
    return this.#isReplaced;
  }

  /** The nodes of the hosts that got this agent's worker name before it did. */
  get olderNodes(): readonly string[] {
    const { database, nodeId } = this.#daemon;
    return olderNodesOf(this.#daemon, nodeId, database.owners.self.worker);
  }

  /** The node of an older host that still holds this agent's worker name, if there is one. */
  get olderNameHolder(): string | undefined {
    return this.#health.holderAmong(this.olderNodes);
  }

  /** False if this host is assumed to be an earlier host with its worker name, which has merely got a new disk. */
  get isDistinct(): boolean {
    return isDistinctHost(this.#daemon);
  }

  /**
   * Since when this agent has been in a minority, able to reach less than half of its region. Undefined if it is not.
   */
  get cutOffSinceMs(): number | undefined {
    return this.#health.minoritySinceMs;
  }

  /**
   * True if this agent is in a minority, but the routers' roll call tells it which hosts are running. Its endpoint
   * lists then remain usable.
   */
  get hasRollCall(): boolean {
    return this.#health.hasRollCall;
  }

  /** Calls the listener when `cutOffSinceMs` or `hasRollCall` changes. */
  onCutOff(listener: () => void): void {
    this.#cutOffListeners.add(listener);
  }
}

/** Lists the agents of each of these workers. A worker without agents gets an empty list. */
function groupByWorker(workers: Iterable<string>, agents: readonly AgentSeen[]): Map<string, AgentSeen[]> {
  const byWorker = new Map([...workers].map((worker): [string, AgentSeen[]] => [worker, []]));
  for (const agent of agents) if (agent.worker !== undefined) byWorker.get(agent.worker)?.push(agent);
  return byWorker;
}
