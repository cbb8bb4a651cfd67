/**
 * Tracks which of the region's workers are up, so that lookups can omit the machines of those that are down. A worker
 * is a name such as `iad-2`, which several hosts may use in succession; each host's agent is a node with its own id. On
 * each refresh, this class gathers what gossip and the replicated records say about the nodes, and `WorkerHealth`
 * computes their states. `ops/guide/inside/hosts.md` describes the states.
 */
import { isDeepStrictEqual } from "node:util";
import { type ChangedRow, hlcToMs, isUpFor } from "@patina/base";
import {
  type Absence,
  type AgentSeen,
  areAllRemoved,
  HOST_STATES,
  type HostState,
  isAgentReachable,
  isInTransfer,
  type NodeAbsence,
  removedNodes,
  replacedNodes,
  WorkerHealth,
  type WorkersDown,
} from "@patina/endpoints";
import { recordKindOf, MEMBERS_TABLE_NAME, ORDER_RECORDS, ORDERS, WORKERS_TABLE_NAME } from "@patina/database";
import type { HostAgent, SilentNodes, RouterReports } from "./host-agent.js";

type Inputs = Pick<
  HostAgent,
  "credentials" | "deadAtLastStop" | "hasCaughtUpWith" | "log" | "members" | "nodeId" | "now" | "onEvent" | "database"
>;

/**
 * Up to this many members, each change triggers an immediate refresh. In a larger region many members change at once,
 * so one refresh handles all changes within `GATHER_MS`.
 */
const IMMEDIATE_REFRESH_MEMBERS_MAX = 64;
const GATHER_MS = 50;
const LOGGED_MAX = 100;
/** While a worker is unreachable, a refresh runs at this interval to notice when it has been gone for a long time. */
const AGEING_TICKS = 30;

/**
 * Whether a changed row affects which agent represents a worker (names, name records and removals), or for how long
 * (transfers).
 */
function affectsWorkerNames({ table, key }: ChangedRow): boolean {
  // The key of an order (a row of administrative state) is the worker's name and the order's kind. `partsIn` matches
  // the kind.
  const { removal, transfer, tenure } = ORDER_RECORDS;
  return (
    table === WORKERS_TABLE_NAME ||
    (table === ORDERS.table && [removal, transfer, tenure].some((it) => it.key.partsIn(String(key[1])) !== undefined))
  );
}

export class Workers {
  readonly #daemon: Inputs;
  readonly #routerReports: Pick<RouterReports, "roll">;
  readonly #savedSilentNodes: SilentNodes;
  readonly #health: WorkerHealth;
  readonly #listeners = new Set<(workers: readonly string[]) => void>();
  readonly #down = new Map<string, Absence>();
  /** Each worker's agents, as of the last refresh that included the worker. */
  readonly #byWorker = new Map<string, { readonly agents: readonly AgentSeen[]; readonly wallMs: number }>();
  /**
   * The workers that the next refresh evaluates, in addition to those on the roster of current members. A region
   * remembers every host that it has ever had, so a refresh skips former hosts unless a row or a member record about
   * them has changed.
   */
  readonly #workersToRefresh = new Set<string>();
  #needsRefresh = false;
  #ticks = 0;
  #lastMemberCount = 0;
  #refreshTimer: NodeJS.Timeout | undefined;
  readonly #minorityListeners = new Set<() => void>();
  /** For each worker, its nodes that get no traffic and their states, joined into a string that is easy to compare. */
  readonly #absentHosts = new Map<string, string>();
  #isReplaced = false;

  constructor(daemon: Inputs, routerReports: Pick<RouterReports, "roll">, silent: SilentNodes) {
    this.#daemon = daemon;
    this.#routerReports = routerReports;
    this.#savedSilentNodes = silent;
    this.#health = new WorkerHealth(silent.read());
  }

  get down(): WorkersDown {
    return this.#down;
  }

  /** True if this agent was removed, and a new host has taken its worker name. */
  get isReplaced(): boolean {
    return this.#isReplaced;
  }

  /** The worker names that have at least one host which is not up. */
  get withAbsentHosts(): Iterable<string> {
    return this.#absentHosts.keys();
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
    // An unreachable host normally keeps its traffic while this agent is in a minority (`doubted`). But if this agent
    // has taken over that host's worker name, it must not list the machines of both hosts.
    return (
      HOST_STATES[state].traffic === "yes" && !(state === "doubted" && workers.all().get(node) === owners.self.worker)
    );
  }

  /** The nodes with this worker name whose agents are reachable. */
  reachableNodesOf(worker: string): string[] {
    return this.agentsOf(worker).flatMap((agent) => (isAgentReachable(agent) ? agent.node : []));
  }

  /** The nodes of the hosts that got this agent's worker name before it did. */
  get olderNodes(): readonly string[] {
    const { database, nodeId } = this.#daemon;
    return this.#olderNodesOf(nodeId, database.owners.self.worker);
  }

  /** The node of an older host that still holds this agent's worker name, if there is one. */
  get olderNameHolder(): string | undefined {
    return this.#health.holderAmong(this.olderNodes);
  }

  /**
   * Whether this host counts as different from earlier hosts with its worker name. A host without a certificate gets a
   * new node id with each new disk, so it is assumed to be the same host unless the earlier ones were removed.
   */
  get isDistinct(): boolean {
    const { database, credentials } = this.#daemon;
    const { worker } = database.owners.self;
    const former = database.workers.nodesNamed(worker);
    return credentials !== undefined || (former.length > 0 && areAllRemoved(database.orders.of(worker), former));
  }

  /** Every name that an agent has or had. */
  names(): string[] {
    return [...this.#byWorker.keys()];
  }

  /** The agents that have or had this worker's name. */
  agentsOf(worker: string): readonly AgentSeen[] {
    const { agents = [], wallMs = 0 } = this.#byWorker.get(worker) ?? {};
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

  /** Calls the listener with the workers that went down or returned. */
  onChanged(listener: (workers: readonly string[]) => void): void {
    this.#listeners.add(listener);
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
    this.#minorityListeners.add(listener);
  }

  start(): void {
    const { workers } = this.#daemon.database;
    this.#daemon.onEvent((event) => {
      if (event.kind === "member") {
        this.#noteNode(event.member.nodeId);
        this.#refreshSoon();
      } else if (event.kind === "changed") {
        for (const row of event.rows) this.#noteRow(row);
        if (event.rows.some(affectsWorkerNames)) this.#refreshSoon();
      }
    });
    for (const worker of workers.all().values()) this.#workersToRefresh.add(worker);
    this.refresh();
  }

  /** Refreshes the states if something has changed or may have timed out. Call it every second. */
  tick(): void {
    const isAgeing = (it: Absence): boolean => it.exclusion === undefined && it.isLongGone === undefined;
    const isDue = ++this.#ticks % AGEING_TICKS === 0 && [...this.#down.values()].some(isAgeing);
    if (this.#needsRefresh || this.#health.isWaiting || isDue) this.refresh();
  }

  /**
   * Recomputes the hosts' states, and notifies the listeners of changes. It also runs whenever a member's state or name
   * changes.
   */
  refresh(): void {
    const { monotonicMs: nowMs, wallMs } = this.#daemon.now();
    clearTimeout(this.#refreshTimer);
    this.#refreshTimer = undefined;
    this.#needsRefresh = false;
    const agents = this.#agentsAt(wallMs);
    const { cutOffSinceMs, hasRollCall } = this;
    const silentBefore = this.#health.surelySilent;
    const down = this.#health.evaluate(agents, nowMs, () => this.#routerReports.roll());
    // Save the nodes that are definitely down, so that they are remembered after a restart.
    if (!isDeepStrictEqual(silentBefore, this.#health.surelySilent))
      this.#savedSilentNodes.keep(this.#health.surelySilent);
    const byWorker = new Map([...this.#workersToRefresh].map((worker): [string, AgentSeen[]] => [worker, []]));
    for (const agent of agents) if (agent.worker !== undefined) byWorker.get(agent.worker)?.push(agent);
    const changed = [...byWorker].flatMap(([worker, workerAgents]) =>
      this.#update(worker, workerAgents, down.get(worker), wallMs) ? worker : [],
    );
    if (changed.length > 0) {
      const workers = changed.slice(0, LOGGED_MAX);
      this.#daemon.log.info({ workers, down: this.#down.size }, "workers went down or returned");
      for (const listener of this.#listeners) listener(changed);
    }
    if (cutOffSinceMs !== this.cutOffSinceMs || hasRollCall !== this.hasRollCall)
      for (const listener of this.#minorityListeners) listener();
  }

  /**
   * Saves the result for one worker. Returns whether the absence of the worker, or of one of its hosts, has changed.
   */
  #update(worker: string, agents: readonly AgentSeen[], absence: Absence | undefined, wallMs: number): boolean {
    if (agents.length === 0) this.#byWorker.delete(worker);
    else this.#byWorker.set(worker, { agents, wallMs });
    // A worker that is down and has no agent on the roster needs no further refresh until its records change.
    const isSettled = agents.length === 0 || (absence !== undefined && agents.every(({ isEnlisted }) => !isEnlisted));
    if (isSettled) this.#workersToRefresh.delete(worker);
    const absentHostsKey = agents
      .flatMap(({ node }) => (this.getsTraffic(node) ? [] : `${node} ${this.stateOf(node)}`))
      .sort()
      .join();
    const isSame =
      absentHostsKey === (this.#absentHosts.get(worker) ?? "") && isDeepStrictEqual(this.#down.get(worker), absence);
    if (isSame) return false;
    if (absentHostsKey === "") this.#absentHosts.delete(worker);
    else this.#absentHosts.set(worker, absentHostsKey);
    if (absence === undefined) this.#down.delete(worker);
    else this.#down.set(worker, absence);
    return true;
  }

  /** Marks the worker that a changed row concerns for the next refresh. */
  #noteRow({ table, key }: ChangedRow): void {
    // In these two tables, the first part of each record's key is a node id.
    if (table === MEMBERS_TABLE_NAME || table === WORKERS_TABLE_NAME)
      this.#noteNode(recordKindOf(table, String(key[0]))?.key.partsIn(String(key[0]))?.[0] ?? "");
    else if (table === ORDERS.table && key[1] === "removal") this.#workersToRefresh.add(String(key[0]));
  }

  #noteNode(node: string): void {
    this.#noteName(this.#daemon.database.workers.all().get(node));
    this.#needsRefresh = true;
  }

  #refreshSoon(): void {
    if (this.#lastMemberCount <= IMMEDIATE_REFRESH_MEMBERS_MAX) this.refresh();
    else this.#refreshTimer ??= setTimeout(() => this.refresh(), GATHER_MS).unref();
  }

  /**
   * Gathers the facts about the agents on the roster, and about every agent that shares their worker names or has a
   * name in `#workersToRefresh`.
   */
  #agentsAt(wallMs: number): AgentSeen[] {
    const { database, nodeId, deadAtLastStop } = this.#daemon;
    const enlisted = new Set([...database.members.roster(), nodeId]);
    const formerNames = database.workers.formerNames();
    for (const node of enlisted) this.#noteName(database.workers.all().get(node));
    for (const { worker } of formerNames) this.#noteName(worker);
    const ownWorker = database.owners.self.worker;
    if (database.workers.nodesNamed(ownWorker).length > 0) this.#noteName(ownWorker);
    const workerByNode = new Map(
      [...this.#workersToRefresh].flatMap((worker) =>
        database.workers.nodesNamed(worker).map((node) => [node, worker] as const),
      ),
    );
    // A removed node no longer represents its worker once a new host has taken the name.
    const replaced = replacedNodes(workerByNode, (worker) => database.orders.of(worker));
    this.#isReplaced = replaced.has(nodeId) && workerByNode.get(nodeId) === database.owners.self.worker;
    const states = new Map(this.#daemon.members().map(({ nodeId: node, state }) => [node, state]));
    this.#lastMemberCount = Math.max(enlisted.size, states.size);
    const restoredForMs = this.#restoredForMs(wallMs);
    const present = [...new Set([...enlisted, ...workerByNode.keys()])].map((node): AgentSeen => {
      const state = node === nodeId ? "alive" : states.get(node);
      const departureRecord = database.members.departure(node);
      const departure = departureRecord && { how: departureRecord.how, agoMs: wallMs - hlcToMs(departureRecord.hlc) };
      const wasDead = deadAtLastStop.has(node);
      const worker = replaced.has(node) ? undefined : workerByNode.get(node);
      // A restore has taken the node off the roster, but its host is expected back.
      const isAwaited = database.members.wasDropped(node) && !database.members.isNodeEvicted(node);
      const awaitedForMs = isAwaited ? restoredForMs : undefined;
      const isBehind = node !== nodeId && !this.#daemon.hasCaughtUpWith(node);
      // Unlike `worker`, this is also set for a replaced node, and for this agent before its name is recorded.
      const name = node === nodeId ? ownWorker : workerByNode.get(node);
      const records = {
        isEnlisted: enlisted.has(node),
        isRemoved: name !== undefined && removedNodes(database.orders.of(name)).includes(node),
        isInTransfer: worker !== undefined && isInTransfer(database.orders.of(worker), node, wallMs),
        isUnnamed: node === nodeId && workerByNode.get(node) !== ownWorker,
        olderNodes: name === undefined || !isUpFor("work", state) ? [] : this.#olderNodesOf(node, name),
      };
      return { node, worker, state, departure, wasDead, awaitedForMs, isBehind, ...records };
    });
    // Each former name of a renamed node appears as a separate agent that is gone, so that its machines get no traffic.
    const former = formerNames.map(({ node, worker }): AgentSeen => {
      return { node: `${node}/${worker}`, worker, state: undefined, isEnlisted: false, isFormerName: true };
    });
    return [...present, ...former];
  }

  /**
   * The nodes of the hosts that got the worker name before `node`, except removed ones. A host whose name is not
   * recorded yet counts as the newest.
   */
  #olderNodesOf(node: string, worker: string): string[] {
    const { database } = this.#daemon;
    if (database.workers.nodesNamed(worker).every((it) => it === node)) return [];
    const hosts = database.workerRows.hosts(worker);
    const hostIndex = hosts.findIndex(({ nodes }) => nodes.includes(node));
    // An unrecorded host follows all recorded ones, unless it is assumed to be one of them with a new disk.
    const older = hostIndex === -1 ? hosts.filter(() => this.isDistinct) : hosts.slice(0, hostIndex);
    const removed = removedNodes(database.orders.of(worker));
    return older.flatMap(({ nodes }) => nodes).filter((it) => !removed.includes(it));
  }

  #noteName(worker: string | undefined): void {
    if (worker !== undefined) this.#workersToRefresh.add(worker);
  }

  /**
   * The time since the region resumed after a restore, which limits how long its former members are awaited. Undefined
   * unless the restore also took this agent off the roster, because a new host has no reason to expect the old ones.
   */
  #restoredForMs(wallMs: number): number | undefined {
    const { database, nodeId } = this.#daemon;
    if (!database.members.wasDropped(nodeId)) return undefined;
    const first = database.members.firstEnlistment();
    return first === undefined ? 0 : wallMs - hlcToMs(first);
  }
}
