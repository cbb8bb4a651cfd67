/**
 * Follows which workers of the region run, so that answers can say which machines are unreachable. This agent names its own worker in a
 * replicated row.
 */
import { isDeepStrictEqual } from "node:util";
import { type ChangedRow, hlcToMs } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { type AgentSeen, replacedNodes, WorkerHealth, type WorkersDown } from "@patina/endpoints";
import { ORDERS, WORKERS_TABLE_NAME } from "@patina/store";
import { systemNow } from "@patina/system";

/** The parts of a daemon that this reads. */
export interface WorkersInputs extends Pick<Daemon, "nodeId" | "members" | "onEvent" | "write" | "deadAtLastStop"> {
  readonly store: Pick<Daemon["store"], "members" | "workers" | "orders"> & {
    readonly owners: { readonly self: { readonly worker: string } };
  };
  readonly log: Pick<Daemon["log"], "debug" | "info">;
}

/** A cut has usually lasted less than this when the members behind it are suspected. */
const NOTICED_WITHIN_MS = 5000;

/** Names and removals decide which agent speaks for a worker. */
function isOfNames({ table, key }: ChangedRow): boolean {
  return table === WORKERS_TABLE_NAME || (table === ORDERS.table && key[1] === "removal");
}

export class Workers {
  readonly #daemon: WorkersInputs;
  readonly #health = new WorkerHealth();
  readonly #listeners = new Set<(workers: readonly string[]) => void>();
  #down: WorkersDown = new Map();
  #byWorker = new Map<string, readonly AgentSeen[]>();
  readonly #cutListeners = new Set<() => void>();
  #cutOffSinceMs: number | undefined;
  #isNaming = false;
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

  /** Every name that an agent has or had. */
  names(): string[] {
    return [...this.#byWorker.keys()];
  }

  /** The agents that have or had this worker's name. */
  agentsOf(worker: string): readonly AgentSeen[] {
    return this.#byWorker.get(worker) ?? [];
  }

  /** The nodes that have this worker's name now. */
  nodesOf(worker: string): string[] {
    return this.agentsOf(worker).flatMap(({ node, isFormerName }) => (isFormerName === true ? [] : node));
  }

  /** Calls the listener with the workers that went down or returned. */
  onChanged(listener: (workers: readonly string[]) => void): void {
    this.#listeners.add(listener);
  }

  /** While this agent hears less than half of its region: the time from which it may lack changes. */
  get cutOffSinceMs(): number | undefined {
    return this.#cutOffSinceMs;
  }

  /** Calls the listener when such a time begins or ends. */
  onCutOff(listener: () => void): void {
    this.#cutListeners.add(listener);
  }

  start(): void {
    this.#daemon.onEvent((event) => {
      if (event.kind === "member" || (event.kind === "changed" && event.rows.some(isOfNames))) this.look();
    });
    this.look();
  }

  /** Call it every second. It also runs whenever a member's state or name changes. */
  look(): void {
    const { log } = this.#daemon;
    const { monotonicMs: nowMs, wallMs } = systemNow();
    const agents = this.#agentsAt(wallMs);
    this.#byWorker = new Map();
    for (const agent of agents)
      if (agent.worker !== undefined) this.#byWorker.set(agent.worker, [...this.agentsOf(agent.worker), agent]);
    const before = this.#down;
    this.#down = this.#health.look(agents, nowMs);
    const changed = [...new Set([...before.keys(), ...this.#down.keys()])].filter(
      (worker) => !isDeepStrictEqual(before.get(worker), this.#down.get(worker)),
    );
    if (changed.length > 0) {
      log.info({ workers: changed, down: this.#down.size }, "workers went down or returned");
      for (const listener of this.#listeners) listener(changed);
    }
    const present = agents.filter(({ isEnlisted, departure, state }) => isEnlisted && !departure && state !== "left");
    this.#noteCutOff(present.filter(({ state }) => state === "alive").length * 2 < present.length, nowMs);
    if (!this.#isNaming) this.#nameOwn();
  }

  #agentsAt(wallMs: number): AgentSeen[] {
    const { store, nodeId, deadAtLastStop } = this.#daemon;
    const workers = store.workers.all();
    const replaced = replacedNodes(workers, (worker) => store.orders.of(worker));
    this.#isReplaced = replaced.has(nodeId) && workers.get(nodeId) === store.owners.self.worker;
    const enlisted = new Set([...store.members.roster(), nodeId]);
    const states = new Map(this.#daemon.members().map(({ nodeId: node, state }) => [node, state]));
    const restoredForMs = this.#restoredForMs(wallMs);
    const present = [...new Set([...enlisted, ...workers.keys()])].map((node): AgentSeen => {
      const state = node === nodeId ? "alive" : states.get(node);
      const gone = store.members.departure(node);
      const departure = gone && { how: gone.how, agoMs: wallMs - hlcToMs(gone.hlc) };
      const wasDead = deadAtLastStop.has(node);
      const worker = replaced.has(node) ? undefined : workers.get(node);
      const isAwaited = store.members.wasDropped(node) && !store.members.isNodeEvicted(node);
      const awaitedForMs = isAwaited ? restoredForMs : undefined;
      return { node, worker, state, departure, wasDead, awaitedForMs, isEnlisted: enlisted.has(node) };
    });
    const former = store.workers.formerNames().map(({ node, worker }): AgentSeen => {
      return { node: `${node}/${worker}`, worker, state: undefined, isEnlisted: false, isFormerName: true };
    });
    return [...present, ...former];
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
    this.#cutOffSinceMs = isCutOff ? nowMs - NOTICED_WITHIN_MS : undefined;
    for (const listener of this.#cutListeners) listener();
  }

  /** Fails until the agent accepts writes. */
  #nameOwn(): void {
    const { store, nodeId, log } = this.#daemon;
    const naming = store.workers.naming(nodeId, store.owners.self.worker);
    if (naming.length === 0) return;
    this.#isNaming = true;
    this.#daemon
      .write({ kind: "rows", rows: naming })
      .catch((err: unknown) => log.debug({ err }, "cannot name this agent's worker yet"))
      .finally(() => (this.#isNaming = false));
  }
}
