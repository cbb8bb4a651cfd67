/**
 * Finds the machines that a former host left behind when a new host took over its worker name. If `iad-2` is replaced,
 * the former host's rows still say `iad-2`, but those machines are probably gone. Such machines are "waiting": they get
 * no traffic until the new host writes their rows again, or adopts the rows at an operator's request. Otherwise, the
 * region deletes the rows once it has automatically removed the former host.
 */
import type { WorkerRow } from "@patina/database";
import {
  areAllRemoved,
  areAutoRemoved,
  holderAt,
  type MachineRow,
  type OutOfService,
  previousHolder,
} from "@patina/endpoints";
import type { HostAgent } from "./host-agent.ts";
import type { WorkerLiveness } from "./worker-liveness.ts";

/**
 * How long a worker's waiting machines are cached. A former host writes nothing more, so new waiting rows appear only
 * while this agent is catching up.
 */
const READ_AGAIN_MS = 30_000;

interface WaitingMachine {
  /** The machine's id, as endpoint lists show it. */
  readonly id: string;
  /** The region has removed the machine's host after a long absence, and is going to delete the row. */
  readonly isAutoRemoved: boolean;
}

type Inputs = Pick<HostAgent, "database" | "onEvent" | "replica" | "now">;

export class FormerHosts {
  readonly #daemon: Inputs;
  readonly #liveness: WorkerLiveness;
  /** A machine without an `id` is identified by its address, which is in this column. */
  readonly #addressColumn: string;
  readonly #waitingByWorker = new Map<
    string,
    { readonly atMs: number; readonly machines: readonly WaitingMachine[] }
  >();
  /** The apps of each worker's waiting machines. A change in one of them may be the new host taking over a row. */
  readonly #watchedAppsByWorker = new Map<string, ReadonlySet<string | undefined>>();

  constructor(daemon: Inputs, liveness: WorkerLiveness, addressColumn: string) {
    this.#daemon = daemon;
    this.#liveness = liveness;
    this.#addressColumn = addressColumn;
    daemon.onEvent((event) => {
      if (event.kind !== "changed") return;
      for (const [worker, apps] of this.#watchedAppsByWorker)
        if (event.rows.some(({ appBefore }) => apps.has(appBefore))) this.invalidate(worker);
    });
  }

  /** Invalidates the cache for a worker. Call it when the worker's hosts or administrative state have changed. */
  invalidate(worker: string): void {
    this.#waitingByWorker.delete(worker);
    this.#watchedAppsByWorker.delete(worker);
  }

  /** Returns the waiting ones among `machines`, as in `{ former: { "iad-2": { "web-1": true } } }`, or `{}`. */
  reasonsToAvoid(machines: readonly MachineRow[], workers: readonly string[]): Pick<OutOfService, "former"> {
    // The set is built only on demand, because few workers have machines from a former host.
    let responseIds: ReadonlySet<string> | undefined;
    const isInResponse = (id: string): boolean => {
      responseIds ??= new Set(machines.map((row) => String(row["id"] ?? row[this.#addressColumn])));
      return responseIds.has(id);
    };
    const entries: [worker: string, ids: Record<string, true>][] = [];
    for (const worker of workers) {
      const allLeftBehind = this.leftBehindMachines(worker);
      const found = allLeftBehind.filter(({ id }) => isInResponse(id));
      if (found.length > 0) entries.push([worker, Object.fromEntries(found.map(({ id }) => [id, true as const]))]);
    }
    return entries.length === 0 ? {} : { former: Object.fromEntries(entries) };
  }

  /** Returns the machines that are waiting for the worker's new host. There are none while the whole worker is down. */
  leftBehindMachines(worker: string): readonly WaitingMachine[] {
    // Hosts never share a node id, so a name with only one node id cannot have a former host.
    const wasNameReused = this.#daemon.database.workers.nodesNamed(worker).length >= 2;
    if (!wasNameReused || this.#liveness.down.has(worker)) return [];
    const nowMs = this.#daemon.now().monotonicMs;
    const cached = this.#waitingByWorker.get(worker);
    if (cached !== undefined && nowMs - cached.atMs < READ_AGAIN_MS) return cached.machines;
    return this.#readAndCacheWaiting(worker, nowMs);
  }

  #readAndCacheWaiting(worker: string, nowMs: number): WaitingMachine[] {
    const { database, replica } = this.#daemon;
    const found = this.#machinesAmong(this.#rowsWithoutTraffic(worker));
    const machines = found.map(({ id, row }) => ({ id, isAutoRemoved: awaitsAutoDeletion(database, worker, row) }));
    // While this agent is catching up, more of the former host's rows may arrive, so the result is not cached yet.
    if (!replica.is("behind")) this.#waitingByWorker.set(worker, { atMs: nowMs, machines });
    if (found.length > 0) this.#watchedAppsByWorker.set(worker, new Set(found.map(({ app }) => app)));
    return machines;
  }

  /**
   * Returns the former hosts' rows that `workers resume --adopt` gives to the new host. Suppose that hosts A, B and now
   * C have had the worker's name.
   */
  adoptable(worker: string): WorkerRow[] {
    const { database } = this.#daemon;
    const rows = this.#rowsWithoutTraffic(worker);
    const hosts = database.workerRows.hosts(worker);
    const previousHost = previousHolder(hosts)?.nodes ?? [];
    const presentHost = holderAt(hosts, Infinity)?.nodes ?? []; // The last host that has taken the name.
    return rows.filter((row) => {
      // C's rows are its own already.
      if (isFrom(row, presentHost)) return false;
      // B's rows qualify even if B was removed automatically, because C may be the same server after a long re-imaging.
      if (isFrom(row, previousHost)) return true;
      // A's rows qualify unless they are about to be deleted.
      return !awaitsAutoDeletion(database, worker, row);
    });
  }

  /**
   * Returns the ids of the machines that came from other hosts with this agent's worker name. Unlike
   * `leftBehindMachines`, this includes the machines of hosts that are still running.
   */
  idsFromOtherHosts(): string[] {
    const { database } = this.#daemon;
    const { self } = database.owners;
    if (database.workers.nodesNamed(self.worker).every((node) => node === self.node)) return [];
    const otherHostsRows = database.workerRows.of(self.worker).filter(({ nodes }) => !nodes.includes(self.node));
    return this.#machinesAmong(otherHostsRows).map(({ id }) => id);
  }

  /** Returns the worker's rows whose host gets no traffic. */
  #rowsWithoutTraffic(worker: string): WorkerRow[] {
    const workerRows = this.#daemon.database.workerRows.of(worker);
    return workerRows.filter(({ nodes }) => !nodes.some((node) => this.#liveness.getsTraffic(node)));
  }

  /** Keeps the rows that are existing machines, and looks up their ids and apps. */
  #machinesAmong(rows: readonly WorkerRow[]): { id: string; app: string; row: WorkerRow }[] {
    const { database } = this.#daemon;
    const tables = database.apps.machineTables();
    return rows.flatMap((row) => {
      const { table, key } = row;
      const appColumn = tables.includes(table) ? database.apps.appColumn(table) : undefined;
      if (appColumn === undefined) return [];
      const values = database.readObject(table, key)?.values;
      if (values === undefined) return [];
      return { id: String(values["id"] ?? values[this.#addressColumn]), app: String(values[appColumn]), row };
    });
  }
}

function isFrom(row: WorkerRow, hostNodes: readonly string[]): boolean {
  return row.nodes.some((node) => hostNodes.includes(node));
}

/** Whether the row's host was removed automatically, and no other host that may run the machine is left. */
function awaitsAutoDeletion(database: HostAgent["database"], worker: string, row: WorkerRow): boolean {
  const orders = database.orders.of(worker);
  if (!areAutoRemoved(orders, row.nodes)) return false;
  // If iad-1 wrote a row for iad-2, the machine may be on any host that had been called iad-2 by then.
  return areAllRemoved(orders, row.claimants);
}
