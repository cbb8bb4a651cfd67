/**
 * Finds the machines that were left behind when a new host took over a worker name. For example, if `iad-2` is replaced
 * by a new host with the same name, the old host's rows still say `iad-2`, but those machines are probably gone. Such
 * "waiting" machines get no traffic until the new host writes or adopts their rows.
 *
 * A host is identified by the node ids that its agent has had. A row's `nodes` are those of the host it came from.
 */
import type { WorkerRow } from "@patina/database";
import { adoptableAmong, awaitsAutoDeletion } from "./former-host-rows.js";
import type { HostAgent } from "./host-agent.js";
import { WaitingCache } from "./waiting-cache.js";
import type { Workers } from "./workers.js";

export interface WaitingMachine {
  /** The machine's id, as endpoint lists show it. */
  readonly id: string;
  /** The region has removed the machine's host after a long absence, and is going to delete the row. */
  readonly isAutoRemoved: boolean;
}

type Inputs = Pick<HostAgent, "database" | "onEvent" | "hasSynced" | "now">;

export class FormerHosts {
  readonly #daemon: Inputs;
  readonly #workers: Workers;
  readonly #addressColumn: string;
  readonly #cache = new WaitingCache<WaitingMachine>();

  constructor(daemon: Inputs, workers: Workers, addressColumn: string) {
    this.#daemon = daemon;
    this.#workers = workers;
    this.#addressColumn = addressColumn;
    daemon.onEvent((event) => {
      if (event.kind === "changed") this.#cache.noteChangedRows(event.rows);
    });
  }

  /** Invalidates the cache for a worker. Call it when the worker's hosts or administrative state have changed. */
  forget(worker: string): void {
    this.#cache.forget(worker);
  }

  /** The worker's waiting machines. There are none while the whole worker is down. */
  waiting(worker: string): readonly WaitingMachine[] {
    const wasNameReused = this.#daemon.database.workers.nodesNamed(worker).length >= 2;
    if (!wasNameReused || this.#workers.down.has(worker)) return [];
    const nowMs = this.#daemon.now().monotonicMs;
    return this.#cache.get(worker, nowMs) ?? this.#readAndCacheWaiting(worker, nowMs);
  }

  #readAndCacheWaiting(worker: string, nowMs: number): WaitingMachine[] {
    const { database, hasSynced: hasCaughtUpWithRegion } = this.#daemon;
    const found = this.#machinesAmong(this.#rowsWithoutTraffic(worker));
    const machines = found.map(({ id, row }) => ({ id, isAutoRemoved: awaitsAutoDeletion(database, worker, row) }));
    if (hasCaughtUpWithRegion) this.#cache.set(worker, machines, nowMs);
    if (found.length > 0) this.#cache.forgetWhenAppsChange(worker, new Set(found.map(({ app }) => app)));
    return machines;
  }

  /** The former hosts' rows that `workers resume --adopt` gives to the present host. */
  adoptable(worker: string): WorkerRow[] {
    return adoptableAmong(this.#daemon.database, worker, this.#rowsWithoutTraffic(worker));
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

  /** Keeps the rows that are existing machines, and looks up their ids and apps. */
  #machinesAmong(rows: readonly WorkerRow[]): { id: string; app: string; row: WorkerRow }[] {
    const { database } = this.#daemon;
    const tables = database.apps.machineTables();
    return rows.flatMap((row) => {
      const { table, key } = row;
      const appColumn = tables.includes(table) ? database.apps.column(table) : undefined;
      if (appColumn === undefined) return [];
      const values = database.readObject(table, key)?.values;
      if (values === undefined) return [];
      return { id: String(values["id"] ?? values[this.#addressColumn]), app: String(values[appColumn]), row };
    });
  }
}
