/**
 * Collects the reasons, beyond a machine's own row, why the machine should not get traffic. For example, draining
 * `iad-2` changes none of its machines' rows. Every response therefore calls `about`, and sends the result along with
 * the rows. The reasons are:
 * - The worker is down.
 * - The worker has an "exclusion", such as a drain, which applies even if the app has no other machines.
 * - The worker is "unconfirmed": it is running, but this agent may lack its latest writes.
 * - The row comes from a former host with the same worker name.
 * - The process that registered the machine (its registrar) has let its lease expire, or reports a failed check.
 *
 * Drains, shutdowns and removals are read from "orders", the replicated administrative records about each worker.
 */
import type { ChangedRow } from "@patina/base";
import {
  areAutoRemoved,
  type Exclusion,
  type DownWorkers,
  type MachineRow,
  NO_WORKER,
  orderedExclusion,
  type Out as ReasonsToAvoid,
  type RegistrarState,
  type Unconfirmed,
  WHOLE_REGION,
} from "@patina/endpoints";
import { ORDERS, WORKERS_TABLE_NAME } from "@patina/database";
import { FormerHosts } from "./former-hosts.js";
import type { HostAgent } from "./host-agent.js";
import { LeaseStates } from "./lease-states.js";
import { findLeftBehind } from "./left-behind.js";
import type { Workers } from "./workers.js";

export interface Unavailability {
  /** The workers that are down, grouped by the column that names them. */
  readonly hosts: DownWorkers;
  /** All other reasons to avoid machines. Absent if there are none. */
  readonly out?: ReasonsToAvoid;
}

/**
 * The most excluded workers that are reported to routers. Only a host that is still running needs the report, and it
 * will be among the most recently drained or removed.
 */
const EXCLUDED_MAX = 256;
/** What listeners receive instead of a list of workers when any machine may be affected. */
const ALL_WORKERS = undefined;

export class MachineAvailability {
  readonly formerHosts: FormerHosts;
  readonly #addressColumn: string;
  readonly #database: HostAgent["database"];
  readonly #workers: Workers;
  readonly #leases: LeaseStates;
  readonly #listeners = new Set<(workers: readonly string[] | undefined) => void>();
  #cachedListForRouters: readonly string[] | undefined;
  #unconfirmed: ReadonlyMap<string, Unconfirmed> = new Map();

  constructor(
    daemon: Pick<HostAgent, "database" | "onEvent" | "hasSynced" | "now">,
    workers: Workers,
    addressColumn: string,
  ) {
    this.formerHosts = new FormerHosts(daemon, workers, addressColumn);
    this.#addressColumn = addressColumn;
    this.#database = daemon.database;
    this.#workers = workers;
    this.#leases = new LeaseStates(daemon.database, workers);
    workers.onChanged((changed) => {
      this.#cachedListForRouters = undefined;
      for (const worker of changed) this.formerHosts.forget(worker);
      this.#notify(changed);
    });
    daemon.onEvent((event) => {
      if (event.kind === "changed") this.#onChangedRows(event.rows);
    });
  }

  /**
   * Returns the reasons to avoid any of these machines. `columns` are the columns that hold a machine's worker name.
   */
  about(machines: readonly MachineRow[], columns: readonly string[]): Unavailability {
    const drained = this.isRegionDrained;
    const workersByColumn = new Map(columns.map((column) => [column, workerNamesIn(machines, column)]));
    const allWorkers = [...new Set([...workersByColumn.values()].flat())];
    const exclusions = new Map(definedEntries(allWorkers, (worker) => this.exclusionOf(worker)));

    // Subscribers of earlier releases understand only `hosts`, so a drained worker is also reported there, as `left`.
    const stateOf = (worker: string): "dead" | "left" | undefined => {
      const absence = this.#workers.down.get(worker);
      if (absence !== undefined) return absence.state;
      return drained || exclusions.has(worker) ? "left" : undefined;
    };
    const hosts = Object.fromEntries(
      [...workersByColumn].map(([column, workers]) => [column, Object.fromEntries(definedEntries(workers, stateOf))]),
    );
    const out = this.#otherReasons(machines, allWorkers, exclusions, drained);
    return Object.keys(out).length === 0 ? { hosts } : { hosts, out };
  }

  /** Every reason except that a worker is down. A reason that applies to none of the machines is omitted. */
  #otherReasons(
    machines: readonly MachineRow[],
    allWorkers: readonly string[],
    exclusions: ReadonlyMap<string, Exclusion>,
    drained: boolean,
  ): ReasonsToAvoid {
    // Workers that have been unreachable for so long that their machines no longer count towards the region's capacity.
    const departed = allWorkers.filter(
      (worker) => this.#workers.down.get(worker)?.isLongGone === true && !exclusions.has(worker),
    );
    const unconfirmed =
      this.#unconfirmed.size === 0 ? [] : definedEntries(allWorkers, (worker) => this.#unconfirmed.get(worker));
    const out: { -readonly [Reason in keyof ReasonsToAvoid]: ReasonsToAvoid[Reason] } = {};
    if (drained) out.drained = true;
    if (exclusions.size > 0) out.workers = Object.fromEntries(exclusions);
    if (departed.length > 0) out.departed = departed;
    if (unconfirmed.length > 0) out.unconfirmed = Object.fromEntries(unconfirmed);
    Object.assign(out, findLeftBehind(this.formerHosts, machines, allWorkers, this.#addressColumn));
    // Kubernetes pods have no worker, so their leases are stored under `NO_WORKER`.
    Object.assign(out, this.#leases.reasonsToAvoid(machines, [...allWorkers, NO_WORKER]));
    return out;
  }

  // Exclusions.

  /** Why none of the worker's machines may be listed, even as a last resort. Undefined if they may be. */
  exclusionOf(worker: string): Exclusion | undefined {
    if (this.isAutoRemoved(worker)) return "removed";
    return this.requestedExclusionOf(worker) ?? this.#workers.down.get(worker)?.exclusion;
  }

  /**
   * Whether the region has removed the worker automatically. Such a removal applies only while the worker's agent is
   * away.
   */
  isAutoRemoved(worker: string): boolean {
    return (
      this.#workers.down.has(worker) && areAutoRemoved(this.#database.orders.of(worker), this.#workers.nodesOf(worker))
    );
  }

  /** The exclusion that an operator or the host itself has requested: a drain, a shutdown or a removal. */
  requestedExclusionOf(worker: string): Exclusion | undefined {
    return orderedExclusion(this.#database.orders.of(worker), this.#workers.nodesOf(worker));
  }

  get isRegionDrained(): boolean {
    return this.#database.orders.of(WHOLE_REGION).drain !== undefined;
  }

  /** For routers: the most recently drained or removed workers, preceded by `WHOLE_REGION` if the region is drained. */
  get excluded(): readonly string[] {
    if (this.#cachedListForRouters !== undefined) return this.#cachedListForRouters;
    const latestOrderMs = (worker: string): number =>
      Math.max(...Object.values(this.#database.orders.of(worker)).map((order) => order?.atMs ?? 0));
    const excluded = this.#workers.names().filter((worker) => this.requestedExclusionOf(worker) !== undefined);
    const newestFirst = excluded.map((worker) => ({ worker, atMs: latestOrderMs(worker) }));
    newestFirst.sort((a, b) => b.atMs - a.atMs);
    const names = newestFirst.slice(0, EXCLUDED_MAX).map(({ worker }) => worker);
    this.#cachedListForRouters = this.isRegionDrained ? [WHOLE_REGION, ...names] : names;
    return this.#cachedListForRouters;
  }

  // Leases and unconfirmed workers.

  /** The worker's leases. */
  registrarsOf(worker: string): RegistrarState[] {
    return this.#leases.registrarsOf(worker);
  }

  /** Records the leases that have expired although their agents could not write that, for example on a full disk. */
  noteLapses(leasesByNode: ReadonlyMap<string, readonly string[]>): void {
    const changed = this.#leases.setUnwrittenExpiries(leasesByNode);
    if (changed.length > 0) this.#notify(changed);
  }

  /**
   * The running workers whose rows may be out of date here, so that endpoint lists prefer the region's other machines.
   */
  get unconfirmed(): ReadonlyMap<string, Unconfirmed> {
    return this.#unconfirmed;
  }

  /** Replaces the set of unconfirmed workers, and returns whether it has changed. */
  noteUnconfirmed(unconfirmed: ReadonlyMap<string, Unconfirmed>): boolean {
    const before = this.#unconfirmed;
    const changed = [...new Set([...before.keys(), ...unconfirmed.keys()])].filter(
      (worker) => before.get(worker) !== unconfirmed.get(worker),
    );
    this.#unconfirmed = unconfirmed;
    if (changed.length > 0) this.#notify(changed);
    return changed.length > 0;
  }

  // Notifications.

  /** The listener is called with the workers whose machines may have changed their health, or with `ALL_WORKERS`. */
  onChanged(listener: (workers: readonly string[] | undefined) => void): void {
    this.#listeners.add(listener);
  }

  #onChangedRows(rows: readonly ChangedRow[]): void {
    if (rows.some(({ table }) => table === ORDERS.table || table === WORKERS_TABLE_NAME))
      this.#cachedListForRouters = undefined;
    const leaseTable = this.#database.registrars.table;
    const ordersAndLeases = rows.filter(({ table }) => table === ORDERS.table || table === leaseTable);
    const theirWorkers = ordersAndLeases.map(({ key: [worker] }) => String(worker));
    const changed = [...new Set([...theirWorkers, ...this.#removedNamesBackInUse(rows)])];
    if (changed.length === 0) return;
    for (const worker of changed) {
      this.#leases.invalidate(worker);
      this.formerHosts.forget(worker);
    }
    // A region's drain and a Kubernetes cluster's lease belong to no single worker, so they can affect any app.
    const affectsAllApps = changed.includes(WHOLE_REGION) || changed.includes(NO_WORKER);
    this.#notify(affectsAllApps ? ALL_WORKERS : changed);
  }

  /** Returns the names of removed workers that these changed rows assign to an agent again. */
  #removedNamesBackInUse(rows: readonly ChangedRow[]): string[] {
    const nodes = rows.flatMap(({ table, key }) => (table === WORKERS_TABLE_NAME ? String(key[0]) : []));
    if (nodes.length === 0) return [];
    const workerNameByNode = this.#database.workers.all();
    return nodes
      .flatMap((node) => workerNameByNode.get(node) ?? [])
      .filter((it) => this.#database.orders.of(it).removal !== undefined);
  }

  #notify(workers: readonly string[] | undefined): void {
    for (const listener of this.#listeners) listener(workers);
  }
}

function workerNamesIn(machines: readonly MachineRow[], column: string): string[] {
  const names = new Set<string>();
  for (const row of machines) {
    const name = row[column];
    if (typeof name === "string" && name !== "") names.add(name);
  }
  return [...names];
}

/** Pairs each key with its value, and omits the keys that have none. */
function definedEntries<T>(keys: readonly string[], valueOf: (key: string) => T | undefined): (readonly [string, T])[] {
  return keys.flatMap((key) => {
    const value = valueOf(key);
    return value === undefined ? [] : [[key, value] as const];
  });
}
