/**
 * Finds the machines that were left behind when a new host took over a worker name. For example, if `iad-2` is replaced
 * by a new host with the same name, the old host's rows still say `iad-2`, but those machines are probably gone. Such
 * "waiting" machines get no traffic until the new host writes or adopts their rows.
 *
 * A region also removes a host automatically after a long absence, and then deletes that host's rows.
 *
 * A host is identified by the node ids that its agent has had. A row's `nodes` are those of the host it came from.
 */
import { areAutoRemoved, areAllRemoved, holderAt, previousHolder } from "@patina/endpoints";
import type { WorkerRow } from "@patina/database";
import type { HostAgent } from "./host-agent.js";
import type { Workers } from "./workers.js";

export interface WaitingMachine {
  /** The machine's id, as endpoint lists show it. */
  readonly id: string;
  /**
   * True if every host that the row may belong to has been removed, so that the automatic removal will delete the row.
   */
  readonly isAutoRemoved: boolean;
}

/**
 * How long a result is cached. A former host writes nothing more, so new waiting rows appear only while this agent is
 * catching up.
 */
const READ_AGAIN_MS = 30_000;

type Inputs = Pick<HostAgent, "database" | "onEvent" | "hasSynced" | "now">;

export class FormerHosts {
  readonly #daemon: Inputs;
  readonly #workers: Workers;
  readonly #addressColumn: string;
  /** The cached waiting machines by worker. Only names that several hosts have used have an entry. */
  readonly #cache = new Map<string, { readonly atMs: number; readonly machines: readonly WaitingMachine[] }>();
  /** The apps of each worker's waiting machines. A change to one of these apps invalidates the worker's cache entry. */
  readonly #invalidatingApps = new Map<string, ReadonlySet<string | undefined>>();

  constructor(daemon: Inputs, workers: Workers, addressColumn: string) {
    this.#daemon = daemon;
    this.#workers = workers;
    this.#addressColumn = addressColumn;
    daemon.onEvent((event) => {
      if (event.kind !== "changed") return;
      for (const [worker, apps] of this.#invalidatingApps)
        if (event.rows.some(({ appBefore }) => apps.has(appBefore))) this.forget(worker);
    });
  }

  /** Invalidates the cache for a worker. Call it when the worker's hosts or administrative state have changed. */
  forget(worker: string): void {
    this.#cache.delete(worker);
    this.#invalidatingApps.delete(worker);
  }

  /**
   * The worker's waiting machines. There are none if only one node has had the name, or if the whole worker is down.
   */
  waiting(worker: string): readonly WaitingMachine[] {
    const { database } = this.#daemon;
    if (database.workers.nodesNamed(worker).length < 2 || this.#workers.down.has(worker)) return [];
    const cached = this.#cache.get(worker);
    const atMs = this.#daemon.now().monotonicMs;
    if (cached !== undefined && atMs - cached.atMs < READ_AGAIN_MS) return cached.machines;
    return this.#readAndCacheWaiting(worker, atMs);
  }

  /** The result is cached only once this agent has caught up with its region. */
  #readAndCacheWaiting(worker: string, atMs: number): WaitingMachine[] {
    const { hasSynced } = this.#daemon;
    const found = this.#machinesAmong(this.#rowsWithoutTraffic(worker));
    const machines = found.map(({ id, row }) => ({ id, isAutoRemoved: this.#awaitsAutoDeletion(worker, row) }));
    if (hasSynced) this.#cache.set(worker, { atMs, machines });
    if (found.length > 0) this.#invalidatingApps.set(worker, new Set(found.map(({ app }) => app)));
    return machines;
  }

  /** The former hosts' rows that `workers resume --adopt` gives to the present host. */
  adoptable(worker: string): WorkerRow[] {
    const hosts = this.#daemon.database.workerRows.hosts(worker);
    const previousHost = previousHolder(hosts)?.nodes ?? [];
    const presentHost = holderAt(hosts, Infinity)?.nodes ?? []; // The last host that has taken the name.
    const isFrom = (row: WorkerRow, host: readonly string[]): boolean => row.nodes.some((node) => host.includes(node));
    return this.#rowsWithoutTraffic(worker).filter((row) => {
      if (isFrom(row, presentHost)) return false;
      // The previous host's rows always qualify, as it may have been removed automatically while being re-imaged.
      if (isFrom(row, previousHost)) return true;
      // The rows of still earlier hosts qualify unless they are about to be deleted.
      return !this.#awaitsAutoDeletion(worker, row);
    });
  }

  /**
   * The ids of the machines that have this agent's worker name, but came from other hosts, whether or not those are
   * running.
   */
  idsFromOtherHosts(): string[] {
    const { database } = this.#daemon;
    const { node, worker } = database.owners.self;
    if (database.workers.nodesNamed(worker).every((it) => it === node)) return [];
    const otherHostsRows = database.workerRows.of(worker).filter(({ nodes }) => !nodes.includes(node));
    return this.#machinesAmong(otherHostsRows).map(({ id }) => id);
  }

  /** The worker's rows that came from a host which gets no traffic. */
  #rowsWithoutTraffic(worker: string): WorkerRow[] {
    const workerRows = this.#daemon.database.workerRows.of(worker);
    return workerRows.filter(({ nodes }) => !nodes.some((node) => this.#workers.getsTraffic(node)));
  }

  /** Whether the row's host has been removed automatically, so that the row is going to be deleted. */
  #awaitsAutoDeletion(worker: string, { nodes, claimants }: WorkerRow): boolean {
    const administrativeState = this.#daemon.database.orders.of(worker);
    // If iad-1 wrote a row for iad-2, the machine may be on any host that had been called iad-2 by then. These hosts
    // are the row's `claimants`, and all of them must have been removed too.
    return areAutoRemoved(administrativeState, nodes) && areAllRemoved(administrativeState, claimants);
  }

  /** Keeps the rows that are existing machines, and looks up their ids and apps. */
  #machinesAmong(rows: readonly WorkerRow[]): { id: string; app: string; row: WorkerRow }[] {
    const { database } = this.#daemon;
    const tables = database.apps.machineTables();
    return rows.flatMap((row) => {
      const { table, key } = row;
      const appColumn = tables.includes(table) ? database.apps.column(table) : undefined;
      const values = appColumn === undefined ? undefined : database.readObject(table, key)?.values;
      if (appColumn === undefined || values === undefined) return [];
      return { id: String(values["id"] ?? values[this.#addressColumn]), app: String(values[appColumn]), row };
    });
  }
}
