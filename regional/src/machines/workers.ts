/** Follows which workers of the region run, so that answers can say which machines are unreachable. */
import { isDeepStrictEqual } from "node:util";
import { type ChangedRow, hlcToMs } from "@patina/base";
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

/** In a larger region many members change at once, and one look serves all changes of this time. */
const LOOK_AT_ONCE_MEMBERS_MAX = 64;
const GATHER_MS = 50;
const LOGGED_MAX = 100;
/** So often a look finds the silent workers that have been gone for long. */
const AGEING_TICKS = 30;

/** Names, tenures and removals decide which agent speaks for a worker, and a transfer for how long. */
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
  /** The agents of each worker at the last look that included it. */
  readonly #byWorker = new Map<string, { readonly agents: readonly AgentSeen[]; readonly wallMs: number }>();
  /**
   * The workers that the next look includes besides those of enlisted agents. A region remembers every host that it ever had, and
   * nothing changes for those unless a row or a member's record does.
   */
  readonly #unsettled = new Set<string>();
  #hasNews = false;
  #ticks = 0;
  #membersAtLook = 0;
  #gathering: NodeJS.Timeout | undefined;
  readonly #cutListeners = new Set<() => void>();
  /** By worker, its nodes that are not up, as a text to notice changes. */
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

  /** This agent was removed, and a new host has its worker's name. */
  get isReplaced(): boolean {
    return this.#isReplaced;
  }

  /** The names of which at least one host is not up. */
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

  /** Whether the node's machines pass. */
  vouches(node: string): boolean {
    const [{ workers, owners }, state] = [this.#daemon.store, this.stateOf(node)];
    // This agent has taken the name from a doubted namesake, so it must not list the machines of both.
    return (
      HOST_STATES[state].traffic === "yes" && !(state === "doubted" && workers.all().get(node) === owners.self.worker)
    );
  }

  /** The nodes of this name whose agents are heard. */
  heardOf(worker: string): string[] {
    return this.agentsOf(worker).flatMap((agent) => (isHeard(agent) ? agent.node : []));
  }

  /** The nodes of older hosts with this agent's worker's name. */
  get elders(): readonly string[] {
    const { store, nodeId } = this.#daemon;
    return this.#eldersOf(nodeId, store.owners.self.worker);
  }

  /** The older host that keeps this agent from its name. */
  get elderHolder(): string | undefined {
    return this.#health.holderAmong(this.elders);
  }

  /** A host without a certificate gets a new node id with each new disk. So it counts as the former host, unless that was removed. */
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

  /** Since when this agent hears less than half of its region. */
  get cutOffSinceMs(): number | undefined {
    return this.#health.minoritySinceMs;
  }

  /** It is cut off, but routers tell it which of the others run. So its lists can still be followed. */
  get isWitnessed(): boolean {
    return this.#health.isWitnessed;
  }

  /** Calls the listener when either of these changes. */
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

  /** Call it every second. */
  tick(): void {
    const isAgeing = (it: Absence): boolean => it.exclusion === undefined && it.isLongGone === undefined;
    const isDue = ++this.#ticks % AGEING_TICKS === 0 && [...this.#down.values()].some(isAgeing);
    if (this.#hasNews || this.#health.isWaiting || isDue) this.look();
  }

  /** Also runs whenever a member's state or name changes. */
  look(): void {
    const { monotonicMs: nowMs, wallMs } = this.#daemon.now();
    clearTimeout(this.#gathering);
    this.#gathering = undefined;
    this.#hasNews = false;
    const agents = this.#agentsAt(wallMs);
    const [{ cutOffSinceMs, isWitnessed }, silent] = [this, this.#health.surelySilent];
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

  /** Returns whether the worker's absence has changed, or that of one of its hosts. */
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

  /** The enlisted agents, and all agents of their workers and of unsettled ones. */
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
        elders: name === undefined || state !== "alive" ? [] : this.#eldersOf(node, name),
      };
      return { node, worker, state, departure, wasDead, awaitedForMs, isBehind, ...standing };
    });
    const former = formerNames.map(({ node, worker }): AgentSeen => {
      return { node: `${node}/${worker}`, worker, state: undefined, isEnlisted: false, isFormerName: true };
    });
    return [...present, ...former];
  }

  /** A host whose name is not recorded yet will be the newest. */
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

  /** Undefined unless a restore has dropped this agent, too. A new host has no reason to expect the old ones. */
  #restoredForMs(wallMs: number): number | undefined {
    const { store, nodeId } = this.#daemon;
    if (!store.members.wasDropped(nodeId)) return undefined;
    const first = store.members.firstEnlistment();
    return first === undefined ? 0 : wallMs - hlcToMs(first);
  }
}
