/** Follows which workers of the region run, so that answers can say which machines are unreachable. */
import { isDeepStrictEqual } from "node:util";
import { type ChangedRow, hlcToMs } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import {
  type Absence,
  type AgentSeen,
  isInTransfer,
  type NodeAbsence,
  removedNodes,
  replacedNodes,
  WorkerHealth,
  type WorkersDown,
} from "@patina/endpoints";
import { MEMBERS_TABLE_NAME, ORDERS, WORKERS_TABLE_NAME } from "@patina/store";
import { systemNow } from "@patina/system";

/** The parts of a daemon that this reads. */
export interface WorkersInputs extends Pick<
  Daemon,
  "nodeId" | "members" | "onEvent" | "deadAtLastStop" | "hasCaughtUpWith"
> {
  readonly store: Pick<Daemon["store"], "members" | "workers" | "orders"> & {
    readonly owners: { readonly self: { readonly worker: string } };
  };
  readonly log: Pick<Daemon["log"], "info">;
}

/** In a larger region many members change at once, and one look serves all changes of this time. */
const LOOK_AT_ONCE_MEMBERS_MAX = 64;
const GATHER_MS = 50;
const LOGGED_MAX = 100;
/** So often a look finds the silent workers that have been gone for long. */
const AGEING_TICKS = 30;

/** Names and removals decide which agent speaks for a worker, and a transfer for how long. */
function isOfNames({ table, key }: ChangedRow): boolean {
  return table === WORKERS_TABLE_NAME || (table === ORDERS.table && (key[1] === "removal" || key[1] === "transfer"));
}

export class Workers {
  readonly #daemon: WorkersInputs;
  readonly #health = new WorkerHealth();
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
  #cutOffSinceMs: number | undefined;
  /** By worker, its nodes that are not up, as a text to notice changes. */
  readonly #absentHosts = new Map<string, string>();
  #isReplaced = false;

  constructor(daemon: WorkersInputs) {
    this.#daemon = daemon;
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

  /** Whether the node vouches for its machines. One that an operator has removed does not. */
  isUp(node: string): boolean {
    const { workers, orders, owners } = this.#daemon.store;
    // A host that replaces another may never hear a majority, and must not wait for its predecessor for ever.
    if (workers.all().get(node) === owners.self.worker && this.#health.isOverdue(node)) return false;
    return this.absenceOf(node) === undefined && !removedNodes(orders.of(workers.all().get(node) ?? "")).includes(node);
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
      return { ...agent, departure: { ...departure, agoMs: departure.agoMs + systemNow().wallMs - wallMs } };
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
    return this.#cutOffSinceMs;
  }

  /** Calls the listener when such a time begins or ends. */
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
    const isAgeing = (it: Absence): boolean => it.bar === undefined && it.isLongGone === undefined;
    const isDue = ++this.#ticks % AGEING_TICKS === 0 && [...this.#down.values()].some(isAgeing);
    if (this.#hasNews || this.#health.isWaiting || isDue) this.look();
  }

  /** Also runs whenever a member's state or name changes. */
  look(): void {
    const { monotonicMs: nowMs, wallMs } = systemNow();
    clearTimeout(this.#gathering);
    this.#gathering = undefined;
    this.#hasNews = false;
    const agents = this.#agentsAt(wallMs);
    const down = this.#health.look(agents, nowMs);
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
    const present = agents.filter(({ isEnlisted, departure, state }) => isEnlisted && !departure && state !== "left");
    this.#noteCutOff(present.filter(({ state }) => state === "alive").length * 2 < present.length, nowMs);
  }

  /** Returns whether the worker's absence has changed, or that of one of its hosts. */
  #update(worker: string, agents: readonly AgentSeen[], absence: Absence | undefined, wallMs: number): boolean {
    if (agents.length === 0) this.#byWorker.delete(worker);
    else this.#byWorker.set(worker, { agents, wallMs });
    const isSettled = agents.length === 0 || (absence !== undefined && agents.every(({ isEnlisted }) => !isEnlisted));
    if (isSettled) this.#unsettled.delete(worker);
    const absent = agents
      .flatMap(({ node }) => (this.absenceOf(node) === undefined ? [] : node))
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
      this.#noteNode(String(key[0]).replace(/\/.*/s, ""));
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
      const seen = { node, worker, state, departure, wasDead, awaitedForMs, isBehind, isEnlisted: enlisted.has(node) };
      return isInTransfer(store.orders.of(worker ?? ""), node, wallMs) ? { ...seen, isInTransfer: true } : seen;
    });
    const former = formerNames.map(({ node, worker }): AgentSeen => {
      return { node: `${node}/${worker}`, worker, state: undefined, isEnlisted: false, isFormerName: true };
    });
    return [...present, ...former];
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

  #noteCutOff(isCutOff: boolean, nowMs: number): void {
    if (isCutOff === (this.#cutOffSinceMs !== undefined)) return;
    this.#cutOffSinceMs = isCutOff ? nowMs : undefined;
    for (const listener of this.#cutListeners) listener();
  }
}
