/** Finds the machines that have a running worker's name, but came from a host of that name which is gone. They wait, and get no traffic. */
import { areAutoRemoved, areGivenUp, holderAt, previousHolder } from "@patina/endpoints";
import type { WorkerRow } from "@patina/database";
import type { HostAgent } from "./host-agent.js";
import type { Workers } from "./workers.js";

export interface WaitingMachine {
  /** As in a list of endpoints. */
  readonly id: string;
  /** The region has removed every host that it may be meant for, and will drop the row by itself. */
  readonly isAutoRemoved: boolean;
}

/** A host that is gone writes nothing more, so only an agent that catches up gains such rows. */
const READ_AGAIN_MS = 30_000;

type Inputs = Pick<HostAgent, "store" | "onEvent" | "hasSynced" | "now">;

export class FormerHosts {
  readonly #daemon: Inputs;
  readonly #workers: Workers;
  readonly #addressColumn: string;
  /** Only for names that several hosts have had. */
  readonly #known = new Map<string, { readonly atMs: number; readonly machines: readonly WaitingMachine[] }>();
  /** By worker, the apps of its waiting machines. */
  readonly #apps = new Map<string, ReadonlySet<string | undefined>>();

  constructor(daemon: Inputs, workers: Workers, addressColumn: string) {
    this.#daemon = daemon;
    this.#workers = workers;
    this.#addressColumn = addressColumn;
    daemon.onEvent((event) => {
      if (event.kind !== "changed") return;
      for (const [worker, apps] of this.#apps)
        if (event.rows.some(({ appBefore }) => apps.has(appBefore))) this.forget(worker);
    });
  }

  /** Call it when the worker's hosts or orders have changed. */
  forget(worker: string): void {
    this.#known.delete(worker);
    this.#apps.delete(worker);
  }

  waiting(worker: string): readonly WaitingMachine[] {
    const { store, hasSynced } = this.#daemon;
    if (store.workers.nodesNamed(worker).length < 2 || this.#workers.down.has(worker)) return [];
    const [known, atMs] = [this.#known.get(worker), this.#daemon.now().monotonicMs];
    if (known !== undefined && atMs - known.atMs < READ_AGAIN_MS) return known.machines;
    const found = this.#machinesAmong(this.#rowsOf(worker));
    const machines = found.map(({ id, row }) => ({ id, isAutoRemoved: this.#awaitsDrop(worker, row) }));
    if (hasSynced) this.#known.set(worker, { atMs, machines });
    if (found.length > 0) this.#apps.set(worker, new Set(found.map(({ app }) => app)));
    return machines;
  }

  /** The rows that `status` names, and those of the host that had the name last, which may have been removed while it was re-imaged. */
  adoptable(worker: string): WorkerRow[] {
    const hosts = this.#daemon.store.workerRows.hosts(worker);
    const previous = previousHolder(hosts)?.nodes ?? [];
    const present = holderAt(hosts, Infinity)?.nodes ?? [];
    const isOf = (row: WorkerRow, host: readonly string[]): boolean => row.nodes.some((node) => host.includes(node));
    return this.#rowsOf(worker).filter(
      (row) => !isOf(row, present) && (isOf(row, previous) || !this.#awaitsDrop(worker, row)),
    );
  }

  /** The ids of the machines with this agent's worker's name that came from other hosts, running or not. */
  ofNamesakes(): string[] {
    const { store } = this.#daemon;
    const { node, worker } = store.owners.self;
    if (store.workers.nodesNamed(worker).every((it) => it === node)) return [];
    return this.#machinesAmong(store.workerRows.of(worker).filter(({ nodes }) => !nodes.includes(node))).map(
      ({ id }) => id,
    );
  }

  #rowsOf(worker: string): WorkerRow[] {
    const all = this.#daemon.store.workerRows.of(worker);
    return all.filter(({ nodes }) => !nodes.some((node) => this.#workers.vouches(node)));
  }

  #awaitsDrop(worker: string, { nodes, claimants }: WorkerRow): boolean {
    const orders = this.#daemon.store.orders.of(worker);
    return areAutoRemoved(orders, nodes) && areGivenUp(orders, claimants);
  }

  #machinesAmong(rows: readonly WorkerRow[]): { id: string; app: string; row: WorkerRow }[] {
    const { store } = this.#daemon;
    const tables = store.apps.machineTables();
    return rows.flatMap((row) => {
      const { table, key } = row;
      const appColumn = tables.includes(table) ? store.apps.column(table) : undefined;
      const values = appColumn === undefined ? undefined : store.readObject(table, key)?.values;
      if (appColumn === undefined || values === undefined) return [];
      return { id: String(values["id"] ?? values[this.#addressColumn]), app: String(values[appColumn]), row };
    });
  }
}
