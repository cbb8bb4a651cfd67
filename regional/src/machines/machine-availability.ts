/**
 * Collects the reasons why a machine should not get traffic although its row looks healthy:
 *
 * - The machine's worker is down.
 * - The worker is "excluded": taken out of service, for example by a drain.
 * - The worker is "unconfirmed": it is suspected, or this agent may lack its latest writes.
 * - The machine's registrar reports a failed check, or has let its lease expire.
 * - The row comes from a former host with the same worker name.
 * - The worker is down, and another worker has taken over the machine's address.
 *
 * None of these reasons changes the row. Every response therefore calls `reasonsToAvoid`, and sends the result along
 * with the rows. Caches of responses listen to `onChanged`.
 */
import type { ChangedRow } from "@patina/base";
import { isLocalAppsRow, ORDERS, WORKERS_TABLE_NAME } from "@patina/database";
import {
  administrativeExclusion,
  areAutoRemoved,
  type DownWorkers,
  type EndpointRules,
  type Exclusion,
  type MachineRow,
  NO_WORKER,
  type OutOfService,
  type Peer,
  type RegistrarState,
  type Unconfirmed,
  WHOLE_REGION,
} from "@patina/endpoints";
import { FormerHosts } from "./former-hosts.ts";
import type { HostAgent } from "./host-agent.ts";
import { LeaseStates } from "./lease-states.ts";
import { ReusedAddresses } from "./reused-addresses.ts";
import type { WorkerLiveness } from "./worker-liveness.ts";

export interface Unavailability {
  /** The workers that are down, under the column that names them: `{ worker: { "iad-2": "dead" } }`. */
  readonly hosts: DownWorkers;
  /** Everything else that takes machines out of service, such as a drain. Absent if nothing does. */
  readonly out?: OutOfService;
}

/** What listeners receive instead of a list of workers when any machine may be affected. */
const ALL_WORKERS = undefined;
/**
 * The most excluded workers that are reported to routers. Only a host that is still running needs the report, and it
 * will be among the most recently drained or removed.
 */
const EXCLUDED_MAX = 256;

export class MachineAvailability {
  readonly formerHosts: FormerHosts;
  readonly #database: HostAgent["database"];
  readonly #liveness: WorkerLiveness;
  readonly #leases: LeaseStates;
  readonly #reusedAddresses: ReusedAddresses;
  readonly #listeners = new Set<(workers: readonly string[] | undefined) => void>();
  #cachedExcluded: readonly string[] | undefined;
  #unconfirmed: ReadonlyMap<string, Unconfirmed> = new Map();

  constructor(
    daemon: Pick<HostAgent, "database" | "onEvent" | "replica" | "now">,
    liveness: WorkerLiveness,
    rules: EndpointRules,
  ) {
    this.formerHosts = new FormerHosts(daemon, liveness, rules.addressColumn);
    this.#database = daemon.database;
    this.#liveness = liveness;
    this.#leases = new LeaseStates(daemon.database, liveness);
    liveness.onChanged((changed) => {
      this.#cachedExcluded = undefined;
      for (const worker of changed) this.formerHosts.invalidate(worker);
      this.#notify(changed);
    });
    daemon.onEvent((event) => {
      if (event.kind === "changed") this.#onChangedRows(event.rows);
    });
    this.#reusedAddresses = new ReusedAddresses(daemon, liveness, rules, (workers) => this.#notify(workers));
  }

  /** `columns` are the columns that hold a machine's worker name. */
  reasonsToAvoid(machines: readonly MachineRow[], columns: readonly string[]): Unavailability {
    const { workers, hosts, reasons } = this.#reportOnWorkers(machines, columns);
    const leftBehind = this.formerHosts.reasonsToAvoid(machines, workers);
    // Kubernetes pods have no worker, so their leases are stored under `NO_WORKER`.
    const leaseFailures = this.#leases.reasonsToAvoid(machines, [...workers, NO_WORKER]);
    const out: OutOfService = Object.assign(reasons, leftBehind, leaseFailures);
    const reused = this.#reusedAddresses.among(machines, workers, columns);
    if (reused !== undefined) return { hosts, out: withReused(out, reused) };
    return Object.keys(out).length === 0 ? { hosts } : { hosts, out };
  }

  /** Finds the machines' workers, and reports those that are down, excluded or unconfirmed. */
  #reportOnWorkers(
    machines: readonly MachineRow[],
    columns: readonly string[],
  ): { workers: string[]; hosts: DownWorkers; reasons: OutOfService } {
    const { isRegionDrained } = this;
    const { down } = this.#liveness;
    const workersByColumn = new Map(columns.map((column) => [column, workerNamesIn(machines, column)]));
    const workers = [...new Set([...workersByColumn.values()].flat())];
    const exclusions = new Map(definedEntries(workers, (worker) => this.exclusionOf(worker)));

    // A client may read only `hosts`, so a drained worker is also reported there, as `left`.
    const stateOf = (worker: string): "dead" | "left" | undefined => {
      const absence = down.get(worker);
      if (absence !== undefined) return absence.state;
      return isRegionDrained || exclusions.has(worker) ? "left" : undefined;
    };
    const hosts = Object.fromEntries(
      [...workersByColumn].map(([column, names]) => [column, Object.fromEntries(definedEntries(names, stateOf))]),
    );

    const reasons: { -readonly [Reason in keyof OutOfService]: OutOfService[Reason] } = {};
    if (isRegionDrained) reasons.drained = true;
    if (exclusions.size > 0) reasons.workers = Object.fromEntries(exclusions);
    // Workers that have been unreachable for so long that their machines no longer count towards the region's capacity.
    const departed = workers.filter((worker) => down.get(worker)?.isLongGone === true && !exclusions.has(worker));
    if (departed.length > 0) reasons.departed = departed;
    const unreached = workers.filter((worker) => down.get(worker)?.isMerelyUnreached === true);
    if (unreached.length > 0) reasons.unreached = unreached;
    const causes = this.unconfirmed.size === 0 ? [] : definedEntries(workers, (it) => this.unconfirmed.get(it));
    const unconfirmed = causes.filter(([, cause]) => cause !== "suspected");
    if (unconfirmed.length > 0) reasons.unconfirmed = Object.fromEntries(unconfirmed);
    const suspected = causes.flatMap(([worker, cause]) => (cause === "suspected" ? worker : []));
    if (suspected.length > 0) reasons.suspected = suspected;
    return { workers, hosts, reasons };
  }

  // Exclusions. If an app has no other machines, lookups fall back on those of an unreachable worker. Lookups never
  // fall back on an excluded worker.

  /**
   * Returns why the worker is excluded: an automatic removal, a request, or the way it went down (say, an eviction).
   */
  exclusionOf(worker: string): Exclusion | undefined {
    if (this.isAutoRemoved(worker)) return "removed";
    return this.requestedExclusionOf(worker) ?? this.#liveness.down.get(worker)?.exclusion;
  }

  /**
   * Whether the region has removed the worker automatically. Such a removal applies only while the worker's agent is
   * away.
   */
  isAutoRemoved(worker: string): boolean {
    if (!this.#liveness.down.has(worker)) return false;
    return areAutoRemoved(this.#database.orders.of(worker), this.#liveness.nodesOf(worker));
  }

  /** The exclusion that an operator or the host itself has requested: a drain, a shutdown or a removal. */
  requestedExclusionOf(worker: string): Exclusion | undefined {
    return administrativeExclusion(this.#database.orders.of(worker), this.#liveness.nodesOf(worker));
  }

  get isRegionDrained(): boolean {
    return this.#database.orders.of(WHOLE_REGION).drain !== undefined;
  }

  /**
   * The workers that were drained, shut down or removed, newest first. `WHOLE_REGION` precedes them in a drained
   * region. A worker that is cut off does not receive the order, and would keep sending traffic to its own machines.
   * The region therefore sends this list to the routers, which pass it on to that worker.
   */
  get excluded(): readonly string[] {
    this.#cachedExcluded ??= this.#listExcluded();
    return this.#cachedExcluded;
  }

  #listExcluded(): string[] {
    const excluded = this.#liveness.names().filter((it) => this.requestedExclusionOf(it) !== undefined);
    const newestFirst = excluded.map((worker) => ({ worker, atMs: this.#latestOrderMs(worker) }));
    newestFirst.sort((a, b) => b.atMs - a.atMs);
    const names = newestFirst.slice(0, EXCLUDED_MAX).map(({ worker }) => worker);
    return this.isRegionDrained ? [WHOLE_REGION, ...names] : names;
  }

  #latestOrderMs(worker: string): number {
    return Math.max(...Object.values(this.#database.orders.of(worker)).map((order) => order?.atMs ?? 0));
  }

  // The registrars' leases.

  leasesOf(worker: string): RegistrarState[] {
    return this.#leases.leasesOf(worker);
  }

  /** Records the lease expiries that agents could not write to the database, for example on a full disk. */
  setUnwrittenExpiries(leasesByNode: ReadonlyMap<string, readonly string[]>): void {
    const changed = this.#leases.setUnwrittenExpiries(leasesByNode);
    if (changed.length > 0) this.#notify(changed);
  }

  /** Records the peers that may have lost their leases in a reboot. */
  setUnknownLeases(peers: readonly Peer[]): void {
    const changed = this.#leases.setUnknownLeases(peers);
    if (changed.length > 0) this.#notify(changed);
  }

  /** Records the leases that count instead of a restored database's, by worker. */
  setLateLeases(leases: ReadonlyMap<string, readonly RegistrarState[]>): void {
    const changed = this.#leases.setLate(leases);
    if (changed.length > 0) this.#notify(changed.includes(NO_WORKER) ? ALL_WORKERS : changed);
  }

  // Unconfirmed workers. Lookups prefer the machines of other workers.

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
      this.#cachedExcluded = undefined;
    const changed = workersAffectedBy(rows, this.#database);
    if (changed.length === 0) return;
    for (const worker of changed) {
      this.#leases.invalidate(worker);
      this.formerHosts.invalidate(worker);
    }
    // A region's drain and a Kubernetes cluster's lease belong to no single worker, so they can affect any app.
    const affectsAllApps = changed.includes(WHOLE_REGION) || changed.includes(NO_WORKER);
    this.#notify(affectsAllApps ? ALL_WORKERS : changed);
  }

  #notify(workers: readonly string[] | undefined): void {
    for (const listener of this.#listeners) listener(workers);
  }
}

/** Only a worker that is up has machines from a former host, so the two kinds of entries in `former` never collide. */
function withReused(out: OutOfService, reused: NonNullable<OutOfService["reused"]>): OutOfService {
  const idsOf = (owners: object) => Object.fromEntries(Object.keys(owners).map((id) => [id, true as const]));
  const gone = Object.fromEntries(Object.entries(reused).map(([worker, owners]) => [worker, idsOf(owners)]));
  return { ...out, former: { ...out.former, ...gone }, reused };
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

/** Finds the workers whose machines may have gained or lost traffic through a change to orders, leases or names. */
function workersAffectedBy(rows: readonly ChangedRow[], database: HostAgent["database"]): string[] {
  const leaseTable = database.registrars.table;
  // A local app changes no machine's health, and a change to all apps would make every catalog reload the region.
  const ordersAndLeases = rows.filter(
    (it) => (it.table === ORDERS.table && !isLocalAppsRow(it)) || it.table === leaseTable,
  );
  const theirWorkers = ordersAndLeases.map(({ key: [worker] }) => String(worker));
  return [...new Set([...theirWorkers, ...removedNamesBackInUse(rows, database)])];
}

/** Finds the removed workers whose names are in use again, as when a new host joins as `iad-2` after its removal. */
function removedNamesBackInUse(rows: readonly ChangedRow[], database: HostAgent["database"]): string[] {
  const nodes = rows.flatMap(({ table, key }) => (table === WORKERS_TABLE_NAME ? String(key[0]) : []));
  if (nodes.length === 0) return [];
  const workerNameByNode = database.workers.all();
  return nodes
    .flatMap((node) => workerNameByNode.get(node) ?? [])
    .filter((it) => database.orders.of(it).removal !== undefined);
}
