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
  areGivenUp,
  HOST_STATES,
  type HostState,
  isHeard,
  isInTransfer,
  type NodeAbsence,
  removedNodes,
  replacedNodes,
  WorkerHealth,
  type WorkersDown,
} from "@patina/endpoints";
import { recordKindOf, MEMBERS_TABLE_NAME, ORDER_RECORDS, ORDERS, WORKERS_TABLE_NAME } from "@patina/database";
import type { HostAgent, SilentNodes, Witness } from "./host-agent.js";

type Inputs = Pick<
  HostAgent,
  "credentials" | "deadAtLastStop" | "hasCaughtUpWith" | "log" | "members" | "nodeId" | "now" | "onEvent" | "store"
>;

/**
 * Up to this many members, each change triggers an immediate refresh. In a larger region many members change at once,
 * so one refresh handles all changes within `GATHER_MS`.
 */
const LOOK_AT_ONCE_MEMBERS_MAX = 64;
const GATHER_MS = 50;
const LOGGED_MAX = 100;
/** While a worker is unreachable, a refresh runs at this interval to notice when it has been gone for a long time. */
const AGEING_TICKS = 30;

/**
 * Whether a changed row affects which agent represents a worker (names, name records and removals), or for how long
 * (transfers).
 */
function isOfNames({ table, key }: ChangedRow): boolean {
  const { removal, transfer, tenure } = ORDER_RECORDS;
  return (
    table === WORKERS_TABLE_NAME ||
    (table === ORDERS.table && [removal, transfer, tenure].some((it) => it.key.partsIn(String(key[1])) !== undefined))
  );
}

export class Workers {
  readonly #daemon: Inputs;
  readonly #witness: Pick<Witness, "roll">;
  readonly #silent: SilentNodes;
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
  readonly #unsettled = new Set<string>();
  #hasNews = false;
  #ticks = 0;
  #membersAtLook = 0;
  #gathering: NodeJS.Timeout | undefined;
  readonly #cutListeners = new Set<() => void>();
  /** For each worker, its nodes that get no traffic and their states, joined into a string that is easy to compare. */
  readonly #absentHosts = new Map<string, string>();
  #isReplaced = false;

  constructor(daemon: Inputs, witness: Pick<Witness, "roll">, silent: SilentNodes) {
    this.#daemon = daemon;
    this.#witness = witness;
    this.#silent = silent;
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
  vouches(node: string): boolean {
    const [{ workers, owners }, state] = [this.#daemon.store, this.stateOf(node)];
    // An unreachable host normally keeps its traffic while this agent is in a minority (`doubted`). But if this agent
    // has taken over that host's worker name, it must not list the machines of both hosts.
    return (
      HOST_STATES[state].traffic === "yes" && !(state === "doubted" && workers.all().get(node) === owners.self.worker)
    );
  }

  /** The nodes with this worker name whose agents are reachable. */
  heardOf(worker: string): string[] {
    return this.agentsOf(worker).flatMap((agent) => (isHeard(agent) ? agent.node : []));
  }

  /** The nodes of the hosts that got this agent's worker name before it did. */
  get elders(): readonly string[] {
    const { store, nodeId } = this.#daemon;
    return this.#eldersOf(nodeId, store.owners.self.worker);
  }

  /** The node of an older host that still holds this agent's worker name, if there is one. */
  get elderHolder(): string | undefined {
    return this.#health.holderAmong(this.elders);
  }

  /**
   * Whether this host counts as different from earlier hosts with its worker name. A host without a certificate gets a
   * new node id with each new disk, so it is assumed to be the same host unless the earlier ones were removed.
   */
  get isDistinct(): boolean {
    const { store, credentials } = this.#daemon;
    const { worker } = store.owners.self;
    const former = store.workers.nodesNamed(worker);
    return credentials !== undefined || (former.length > 0 && areGivenUp(store.orders.of(worker), former));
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
  get isWitnessed(): boolean {
    return this.#health.isWitnessed;
  }

  /** Calls the listener when `cutOffSinceMs` or `hasRollCall` changes. */
  onCutOff(listener: () => void): void {
    this.#cutListeners.add(listener);
  }

  start(): void {
    const { workers } = this.#daemon.store;
    this.#daemon.onEvent((event) => {
      if (event.kind === "member") {
        this.#noteNode(event.member.nodeId);
        this.#lookSoon();
      } else if (event.kind === "changed") {
        for (const row of event.rows) this.#noteRow(row);
        if (event.rows.some(isOfNames)) this.#lookSoon();
      }
    });
    for (const worker of workers.all().values()) this.#unsettled.add(worker);
    this.look();
  }

  /** Refreshes the states if something has changed or may have timed out. Call it every second. */
  tick(): void {
    const isAgeing = (it: Absence): boolean => it.exclusion === undefined && it.isLongGone === undefined;
    const isDue = ++this.#ticks % AGEING_TICKS === 0 && [...this.#down.values()].some(isAgeing);
    if (this.#hasNews || this.#health.isWaiting || isDue) this.look();
  }

  /**
   * Recomputes the hosts' states, and notifies the listeners of changes. It also runs whenever a member's state or name
   * changes.
   */
  look(): void {
    const { monotonicMs: nowMs, wallMs } = this.#daemon.now();
    clearTimeout(this.#gathering);
    this.#gathering = undefined;
    this.#hasNews = false;
    const agents = this.#agentsAt(wallMs);
    const { cutOffSinceMs, isWitnessed } = this;
    const silent = this.#health.surelySilent;
    const down = this.#health.look(agents, nowMs, () => this.#witness.roll());
    if (!isDeepStrictEqual(silent, this.#health.surelySilent)) this.#silent.keep(this.#health.surelySilent);
    const byWorker = new Map([...this.#unsettled].map((worker): [string, AgentSeen[]] => [worker, []]));
    for (const agent of agents) if (agent.worker !== undefined) byWorker.get(agent.worker)?.push(agent);
    const changed = [...byWorker].flatMap(([worker, own]) =>
      this.#update(worker, own, down.get(worker), wallMs) ? worker : [],
    );
    if (changed.length > 0) {
      const workers = changed.slice(0, LOGGED_MAX);
      this.#daemon.log.info({ workers, down: this.#down.size }, "workers went down or returned");
      for (const listener of this.#listeners) listener(changed);
    }
    if (cutOffSinceMs !== this.cutOffSinceMs || isWitnessed !== this.isWitnessed)
      for (const listener of this.#cutListeners) listener();
  }

  /**
   * Saves the result for one worker. Returns whether the absence of the worker, or of one of its hosts, has changed.
   */
  #update(worker: string, agents: readonly AgentSeen[], absence: Absence | undefined, wallMs: number): boolean {
    if (agents.length === 0) this.#byWorker.delete(worker);
    else this.#byWorker.set(worker, { agents, wallMs });
    const isSettled = agents.length === 0 || (absence !== undefined && agents.every(({ isEnlisted }) => !isEnlisted));
    if (isSettled) this.#unsettled.delete(worker);
    const absent = agents
      .flatMap(({ node }) => (this.vouches(node) ? [] : `${node} ${this.stateOf(node)}`))
      .sort()
      .join();
    const isSame =
      absent === (this.#absentHosts.get(worker) ?? "") && isDeepStrictEqual(this.#down.get(worker), absence);
    if (isSame) return false;
    if (absent === "") this.#absentHosts.delete(worker);
    else this.#absentHosts.set(worker, absent);
    if (absence === undefined) this.#down.delete(worker);
    else this.#down.set(worker, absence);
    return true;
  }

  #noteRow({ table, key }: ChangedRow): void {
    if (table === MEMBERS_TABLE_NAME || table === WORKERS_TABLE_NAME)
      this.#noteNode(recordKindOf(table, String(key[0]))?.key.partsIn(String(key[0]))?.[0] ?? "");
    else if (table === ORDERS.table && key[1] === "removal") this.#unsettled.add(String(key[0]));
  }

  #noteNode(node: string): void {
    this.#noteName(this.#daemon.store.workers.all().get(node));
    this.#hasNews = true;
  }

  #lookSoon(): void {
    if (this.#membersAtLook <= LOOK_AT_ONCE_MEMBERS_MAX) this.look();
    else this.#gathering ??= setTimeout(() => this.look(), GATHER_MS).unref();
  }

  /**
   * Gathers the facts about the agents on the roster, and about every agent that shares their worker names or has a
   * name in `#workersToRefresh`.
   */
  #agentsAt(wallMs: number): AgentSeen[] {
    const { store, nodeId, deadAtLastStop } = this.#daemon;
    const enlisted = new Set([...store.members.roster(), nodeId]);
    const formerNames = store.workers.formerNames();
    for (const node of enlisted) this.#noteName(store.workers.all().get(node));
    for (const { worker } of formerNames) this.#noteName(worker);
    const own = store.owners.self.worker;
    if (store.workers.nodesNamed(own).length > 0) this.#noteName(own);
    const workers = new Map(
      [...this.#unsettled].flatMap((worker) => store.workers.nodesNamed(worker).map((node) => [node, worker] as const)),
    );
    const replaced = replacedNodes(workers, (worker) => store.orders.of(worker));
    this.#isReplaced = replaced.has(nodeId) && workers.get(nodeId) === store.owners.self.worker;
    const states = new Map(this.#daemon.members().map(({ nodeId: node, state }) => [node, state]));
    this.#membersAtLook = Math.max(enlisted.size, states.size);
    const restoredForMs = this.#restoredForMs(wallMs);
    const present = [...new Set([...enlisted, ...workers.keys()])].map((node): AgentSeen => {
      const state = node === nodeId ? "alive" : states.get(node);
      const gone = store.members.departure(node);
      const departure = gone && { how: gone.how, agoMs: wallMs - hlcToMs(gone.hlc) };
      const wasDead = deadAtLastStop.has(node);
      const worker = replaced.has(node) ? undefined : workers.get(node);
      const isAwaited = store.members.wasDropped(node) && !store.members.isNodeEvicted(node);
      const awaitedForMs = isAwaited ? restoredForMs : undefined;
      const isBehind = node !== nodeId && !this.#daemon.hasCaughtUpWith(node);
      const name = node === nodeId ? own : workers.get(node);
      const standing = {
        isEnlisted: enlisted.has(node),
        isRemoved: name !== undefined && removedNodes(store.orders.of(name)).includes(node),
        isInTransfer: worker !== undefined && isInTransfer(store.orders.of(worker), node, wallMs),
        isUnnamed: node === nodeId && workers.get(node) !== own,
        elders: name === undefined || !isUpFor("work", state) ? [] : this.#eldersOf(node, name),
      };
      return { node, worker, state, departure, wasDead, awaitedForMs, isBehind, ...standing };
    });
    const former = formerNames.map(({ node, worker }): AgentSeen => {
      return { node: `${node}/${worker}`, worker, state: undefined, isEnlisted: false, isFormerName: true };
    });
    return [...present, ...former];
  }

  /**
   * The nodes of the hosts that got the worker name before `node`, except removed ones. A host whose name is not
   * recorded yet counts as the newest.
   */
  #eldersOf(node: string, worker: string): string[] {
    const { store } = this.#daemon;
    if (store.workers.nodesNamed(worker).every((it) => it === node)) return [];
    const hosts = store.workerRows.hosts(worker);
    const own = hosts.findIndex(({ nodes }) => nodes.includes(node));
    const older = own === -1 ? hosts.filter(() => this.isDistinct) : hosts.slice(0, own);
    const removed = removedNodes(store.orders.of(worker));
    return older.flatMap(({ nodes }) => nodes).filter((it) => !removed.includes(it));
  }

  #noteName(worker: string | undefined): void {
    if (worker !== undefined) this.#unsettled.add(worker);
  }

  /**
   * The time since the region resumed after a restore, which limits how long its former members are awaited. Undefined
   * unless the restore also took this agent off the roster, because a new host has no reason to expect the old ones.
   */
  #restoredForMs(wallMs: number): number | undefined {
    const { store, nodeId } = this.#daemon;
    if (!store.members.wasDropped(nodeId)) return undefined;
    const first = store.members.firstEnlistment();
    return first === undefined ? 0 : wallMs - hlcToMs(first);
  }
}
