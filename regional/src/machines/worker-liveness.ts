/**
 * Tracks which of the region's workers are up, so that lookups can omit the machines of those that are down. Several
 * hosts may use a worker's name in succession, so a worker can be up while one of its hosts is absent.
 *
 * `refresh` computes the hosts' states from gossip and the replicated records, and the rest of the class reads the
 * result. Gossip is not enough if this agent lacks a majority, because the fault may be its own. It then probes the
 * other hosts' API ports. If it is "cut off", reaching less than half of its region, it also asks the routers which
 * hosts have contacted them recently (a "roll call").
 */
import { isDeepStrictEqual } from "node:util";
import type { ChangedRow } from "@patina/base";
import { recordKindOf, MEMBERS_TABLE_NAME, ORDER_RECORDS, ORDERS, WORKERS_TABLE_NAME } from "@patina/database";
import {
  type Absence,
  type AddressUse,
  type AgentSeen,
  type AskHost,
  findAddressUse,
  HostProbes,
  type HostState,
  isAgentReachable,
  NO_DEAD_WORKERS,
  type NodeAbsence,
  WorkerHealth,
  type WorkersDown,
} from "@patina/endpoints";
import {
  type AgentFactsSource,
  type AgentSelection,
  gatherAgentFacts,
  isDistinctHost,
  olderNodesOf,
} from "./agent-facts.ts";
import type { HostAgent, RouterReports, SavedDownNodes } from "./host-agent.ts";

type Inputs = AgentFactsSource & Pick<HostAgent, "log" | "now" | "onEvent" | "recheckMembers" | "replica">;

/** The sources other than gossip and the replica. */
export interface LivenessSources {
  readonly routerReports: Pick<RouterReports, "recentlySeenAgents">;
  readonly askHost: AskHost;
  readonly savedDownNodes: SavedDownNodes;
  /** The gossip address that this agent advertises. */
  readonly ownAddress: string;
}

/** The getters of the same names, as of the last refresh. */
interface Isolation {
  readonly cutOffSinceMs: number | undefined;
  readonly hasRollCall: boolean;
  readonly reachesNoPeer: boolean;
  readonly unverifiedSinceMs: number | undefined;
}

const NOT_ISOLATED: Isolation = {
  cutOffSinceMs: undefined,
  hasRollCall: false,
  reachesNoPeer: false,
  unverifiedSinceMs: undefined,
};
const LOGGED_MAX = 100;
/**
 * Up to this many members, each change triggers an immediate refresh. In a larger region many members change at once,
 * so one refresh handles all changes within `GATHER_MS`.
 */
const IMMEDIATE_REFRESH_MEMBERS_MAX = 64;
const GATHER_MS = 50;
/** While a worker is unreachable, a refresh runs every this many ticks, to notice when the worker is long gone. */
const AGEING_TICKS = 30;
const NO_ABSENT_HOSTS = "";

export class WorkerLiveness {
  readonly #daemon: Inputs;
  readonly #routerReports: Pick<RouterReports, "recentlySeenAgents">;
  readonly #savedDownNodes: SavedDownNodes;
  readonly #ownAddress: string;
  readonly #health: WorkerHealth;
  readonly #probes: HostProbes;
  /**
   * The names that the next refresh evaluates. A region remembers every host that it has ever had, so a refresh covers
   * only the names that are in use or whose records have changed. For example, a worker that was evicted last year is
   * evaluated once at startup, and is then skipped.
   */
  readonly #namesToEvaluate = new Set<string>();
  /** Whether a node's gossip state or records have changed since the last refresh began. */
  #hasChangedNodes = false;
  readonly #down = new Map<string, Absence>();
  /** Each worker's agents, as of the last refresh that included the worker. */
  readonly #byWorker = new Map<string, { readonly agents: readonly AgentSeen[]; readonly wallMs: number }>();
  /** For each worker, its nodes that get no traffic and their states, joined into a string that is easy to compare. */
  readonly #absentHostsByWorker = new Map<string, string>();
  readonly #listeners = new Set<(workers: readonly string[]) => void>();
  readonly #isolationListeners = new Set<(before: Isolation) => void>();
  readonly #addressListeners = new Set<(before: AddressUse) => void>();
  #addressUse = NO_DEAD_WORKERS;
  #isolation = NOT_ISOLATED;
  #isReplaced = false;
  #memberCount = 0;
  #ticks = 0;
  #isStopped = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(daemon: Inputs, { routerReports, askHost, savedDownNodes, ownAddress }: LivenessSources) {
    this.#ownAddress = ownAddress;
    this.#daemon = daemon;
    this.#routerReports = routerReports;
    this.#savedDownNodes = savedDownNodes;
    this.#health = new WorkerHealth(savedDownNodes.read());
    const nowMs = (): number => daemon.now().monotonicMs;
    this.#probes = new HostProbes({ self: daemon.nodeId, ask: askHost, nowMs, onChanged: () => this.#refreshSoon() });
  }

  start(): void {
    this.#daemon.onEvent((event) => {
      if (event.kind === "member") {
        this.#noteChangedNode(event.member.nodeId);
        this.#refreshSoon();
      } else if (event.kind === "silence") {
        if (event.isConfirmed && this.#health.reach.noteConfirmedSilence(event.node)) this.#refreshSoon();
      } else if (event.kind === "changed") {
        for (const row of event.rows) this.#noteChangedRow(row);
        // Only a change to worker names is urgent. Other changes to a node's records wait for the next `tick`.
        if (event.rows.some(affectsWorkerNames)) this.#refreshSoon();
      }
    });
    for (const worker of this.#daemon.database.workers.all().values()) this.#namesToEvaluate.add(worker);
    this.refresh();
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }

  /** Refreshes the states if something has changed or may have timed out. Call it every second. */
  tick(): void {
    this.#ticks++;
    const isAgeCheckDue = this.#ticks % AGEING_TICKS === 0 && [...this.#down.values()].some(mayBecomeLongGone);
    if (this.#hasChangedNodes || this.#health.mayChangeWithTime || isAgeCheckDue) this.refresh();
    this.#probes.tick();
  }

  #noteChangedRow({ table, key }: ChangedRow): void {
    if (table === MEMBERS_TABLE_NAME || table === WORKERS_TABLE_NAME) {
      // In these two tables, the first part of each record's key is a node id.
      const recordKey = String(key[0]);
      const keyParts = recordKindOf(table, recordKey)?.key.partsIn(recordKey);
      this.#noteChangedNode(keyParts?.[0] ?? "");
    } else if (table === ORDERS.table) {
      const [worker, orderKind] = key;
      if (orderKind === "removal") this.#namesToEvaluate.add(String(worker));
    }
  }

  #noteChangedNode(node: string): void {
    this.#includeWorkerOf(node);
    this.#hasChangedNodes = true;
  }

  #includeWorkerOf(node: string): void {
    const worker = this.#daemon.database.workers.all().get(node);
    if (worker !== undefined) this.#namesToEvaluate.add(worker);
  }

  #refreshSoon(): void {
    if (this.#isStopped) return;
    if (this.#memberCount <= IMMEDIATE_REFRESH_MEMBERS_MAX) this.refresh();
    else this.#timer ??= setTimeout(() => this.refresh(), GATHER_MS).unref();
  }

  /** Recomputes the hosts' states, and notifies the listeners of changes. */
  refresh(): void {
    const { monotonicMs, wallMs } = this.#daemon.now();
    clearTimeout(this.#timer);
    this.#timer = undefined;

    // 1. Choose the workers to look at, and gather the facts about their agents.
    const selection = this.#selectAgents();
    const { agents, isSelfReplaced, memberCount } = gatherAgentFacts(this.#daemon, selection, wallMs, this.#ownAddress);
    this.#isReplaced = isSelfReplaced;
    this.#memberCount = memberCount;

    // 2. Decide which workers are down.
    const down = this.#findDownWorkers(agents, monotonicMs);
    const changed = this.#store(selection.workers, agents, down, wallMs);
    const addressesBefore = this.#addressUse;
    this.#addressUse = findAddressUse(agents, down, (node) => this.stateOf(node));

    // 3. Ask for the evidence that is missing.
    const { hostsToProbe, hostsToRecheck, isAlone, unverifiedSinceMs } = this.#health.reach;
    this.#probes.setTargets(this.#daemon.replica.may("act-on-probes") ? hostsToProbe : []);
    if (hostsToRecheck.length > 0) this.#daemon.recheckMembers(hostsToRecheck);

    // 4. Report what has changed.
    if (changed.length > 0) {
      const workers = changed.slice(0, LOGGED_MAX);
      this.#daemon.log.info({ workers, down: this.#down.size }, "workers went down or returned");
      for (const listener of this.#listeners) listener(changed);
    }
    if (!isDeepStrictEqual(addressesBefore, this.#addressUse))
      for (const listener of this.#addressListeners) listener(addressesBefore);
    const before = this.#isolation;
    const { cutOffSinceMs, hasRollCall } = this;
    const reachesNoPeer = isAlone && this.#probes.areAllUnanswered;
    this.#isolation = { cutOffSinceMs, hasRollCall, reachesNoPeer, unverifiedSinceMs };
    if (!isDeepStrictEqual(before, this.#isolation)) for (const listener of this.#isolationListeners) listener(before);
  }

  /** Adds the names that are in use, and returns what this refresh covers. */
  #selectAgents(): AgentSelection {
    const { database, nodeId } = this.#daemon;
    this.#hasChangedNodes = false;
    const roster = new Set([...database.members.roster(), nodeId]);
    const formerNames = database.workers.formerNames();
    for (const node of roster) this.#includeWorkerOf(node);
    for (const { worker } of formerNames) this.#namesToEvaluate.add(worker);
    // The loop over the roster misses this agent's name until this node has recorded it. If an earlier host's node is
    // recorded under that name, evaluate the name anyway.
    const ownWorker = database.owners.self.worker;
    if (database.workers.nodesNamed(ownWorker).length > 0) this.#namesToEvaluate.add(ownWorker);
    return { roster, workers: this.#namesToEvaluate, formerNames };
  }

  /** Returns the workers that are down. Also saves the nodes that are definitely down, if that list has changed. */
  #findDownWorkers(agents: readonly AgentSeen[], nowMs: number): WorkersDown {
    const definitelyDownBefore = this.#health.definitelyDownNodes;
    const down = this.#health.evaluate(agents, nowMs, {
      askRouters: () => this.#routerReports.recentlySeenAgents(),
      probeVerdictOf: (node) => this.#probes.verdictOf(node),
    });
    const definitelyDown = this.#health.definitelyDownNodes;
    if (!isDeepStrictEqual(definitelyDownBefore, definitelyDown)) this.#savedDownNodes.save(definitelyDown);
    return down;
  }

  /**
   * Stores the results for the refreshed `workers`, and returns those whose state has changed, so that only their apps
   * have to be read again.
   */
  #store(workers: Iterable<string>, allAgents: readonly AgentSeen[], down: WorkersDown, wallMs: number): string[] {
    const changed: string[] = [];
    for (const [worker, agents] of groupByWorker(workers, allAgents)) {
      if (agents.length === 0) this.#byWorker.delete(worker);
      else this.#byWorker.set(worker, { agents, wallMs });

      const whyDown = down.get(worker);
      const isDownAndEvicted = whyDown !== undefined && agents.every(({ isEnlisted }) => !isEnlisted);
      if (agents.length === 0 || isDownAndEvicted) this.#namesToEvaluate.delete(worker);

      const hasChanged = this.#storeIfChanged(worker, whyDown, this.#describeAbsentHosts(agents));
      if (hasChanged) changed.push(worker);
    }
    return changed;
  }

  #describeAbsentHosts(agents: readonly AgentSeen[]): string {
    return agents
      .flatMap(({ node }) => (this.getsTraffic(node) ? [] : `${node} ${this.stateOf(node)}`))
      .sort()
      .join();
  }

  #storeIfChanged(worker: string, whyDown: Absence | undefined, absentHosts: string): boolean {
    const hasSameAbsentHosts = absentHosts === (this.#absentHostsByWorker.get(worker) ?? NO_ABSENT_HOSTS);
    if (hasSameAbsentHosts && isDeepStrictEqual(this.#down.get(worker), whyDown)) return false;
    if (absentHosts === NO_ABSENT_HOSTS) this.#absentHostsByWorker.delete(worker);
    else this.#absentHostsByWorker.set(worker, absentHosts);
    if (whyDown === undefined) this.#down.delete(worker);
    else this.#down.set(worker, whyDown);
    return true;
  }

  /** Calls the listener with the workers that went down or returned. */
  onChanged(listener: (workers: readonly string[]) => void): void {
    this.#listeners.add(listener);
  }

  onAddressUseChanged(listener: (before: AddressUse) => void): void {
    this.#addressListeners.add(listener);
  }

  // Queries about any worker or node.

  get addressUse(): AddressUse {
    return this.#addressUse;
  }

  get down(): WorkersDown {
    return this.#down;
  }

  /** The worker names with at least one host that is not up. The worker itself may still be up on another host. */
  get withAbsentHosts(): Iterable<string> {
    return this.#absentHostsByWorker.keys();
  }

  /** Returns when this agent lost contact with the node, or undefined if the node is not absent. */
  absenceOf(node: string): NodeAbsence | undefined {
    return this.#health.absenceOf(node);
  }

  /** Returns the node's state, which is `gone` for a node that the region does not know. */
  stateOf(node: string): HostState {
    return this.#health.stateOf(node) ?? "gone";
  }

  /** Whether the node is in a state in which its machines can be healthy. */
  getsTraffic(node: string): boolean {
    return this.#health.getsTraffic(node);
  }

  repliesAtApiPort(node: string): boolean {
    return this.#probes.verdictOf(node) === "replies";
  }

  /** The hosts that keep their traffic without any gossip, each with when contact was lost, at the latest. */
  doubtedHosts(): Map<string, number> {
    const nowMs = this.#daemon.now().monotonicMs;
    const doubted = this.#health.reach.hostsToProbe.filter((node) => this.stateOf(node) === "doubted");
    return new Map(doubted.map((node) => [node, this.#health.unreachableSinceMs(node) ?? nowMs]));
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

  /** The nodes of the older hosts, which got this agent's worker name before this agent did. */
  get olderNodes(): readonly string[] {
    const { database, nodeId } = this.#daemon;
    return olderNodesOf(this.#daemon, nodeId, database.owners.self.worker);
  }

  /** The node of an older host that still holds this agent's worker name, if there is one. */
  get olderNameHolder(): string | undefined {
    return this.#health.nameHolderAmong(this.olderNodes);
  }

  /** Whether this host differs from the earlier hosts with its worker name, rather than being one with a new disk. */
  get isDistinct(): boolean {
    return isDistinctHost(this.#daemon);
  }

  /** Whether this agent would reach a majority if its current suspicions turned out to be false. */
  get isMerelySuspecting(): boolean {
    return this.#health.reach.isMerelySuspecting;
  }

  /** Since when this agent has been "cut off": able to reach less than half of its region. Undefined if it is not. */
  get cutOffSinceMs(): number | undefined {
    return this.#health.reach.minoritySinceMs;
  }

  /** Whether this agent is cut off, but knows from the roll call which hosts are up, so its lookups remain usable. */
  get hasRollCall(): boolean {
    return this.#health.hasRollCall;
  }

  /** Whether no other host of the region responds, by gossip or at its API port. */
  get reachesNoPeer(): boolean {
    return this.#isolation.reachesNoPeer;
  }

  /** Set after an isolation, until the hosts that this agent declared dead meanwhile have been checked again. */
  get unverifiedSinceMs(): number | undefined {
    return this.#health.reach.unverifiedSinceMs;
  }

  /** Calls the listener when one of the four getters above changes. */
  onIsolationChanged(listener: (before: Isolation) => void): void {
    this.#isolationListeners.add(listener);
  }
}

/**
 * Whether the worker has yet to become "long gone", which a merely unreachable worker does after an hour. A worker with
 * an `exclusion`, such as an eviction, is not merely unreachable.
 */
function mayBecomeLongGone({ exclusion, isLongGone }: Absence): boolean {
  return exclusion === undefined && isLongGone === undefined;
}

/**
 * Whether a changed row affects which agent represents a worker, or for how long. Such a row records a node's worker
 * name, a removal, a transfer to another region, or a `tenure` (when a host got its name).
 */
function affectsWorkerNames({ table, key }: ChangedRow): boolean {
  if (table === WORKERS_TABLE_NAME) return true;
  if (table !== ORDERS.table) return false;
  const orderKind = String(key[1]);
  const { removal, transfer, tenure } = ORDER_RECORDS;
  return [removal, transfer, tenure].some((record) => record.key.partsIn(orderKind) !== undefined);
}

/** Lists the agents of each of these workers. A worker without agents gets an empty list. */
function groupByWorker(workers: Iterable<string>, agents: readonly AgentSeen[]): Map<string, AgentSeen[]> {
  const byWorker = new Map([...workers].map((worker): [string, AgentSeen[]] => [worker, []]));
  for (const agent of agents) if (agent.worker !== undefined) byWorker.get(agent.worker)?.push(agent);
  return byWorker;
}
