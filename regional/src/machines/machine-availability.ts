/**
 * Collects the reasons why a machine should not get traffic although its row looks healthy:
 *
 * - The machine's worker is down.
 * - The worker is "excluded": taken out of service, for example by a drain.
 * - The worker is "unconfirmed": running, but this agent may lack its latest writes.
 * - The process that registered the machine (its registrar) reports a failed check, or has let its lease expire.
 * - The row comes from a former host with the same worker name.
 *
 * None of these reasons changes the row. Every response therefore calls `reasonsToAvoid`, and sends the result along
 * with the rows. Caches of responses listen to `onChanged`.
 */
import type { ChangedRow } from "@patina/base";
import {
  areAutoRemoved,
  type Exclusion,
  type DownWorkers,
  type MachineRow,
  NO_WORKER,
  administrativeExclusion,
  type OutOfService as ReasonsToAvoid,
  type Peer,
  type RegistrarState,
  type Unconfirmed,
  WHOLE_REGION,
} from "@patina/endpoints";
import { workersAffectedBy } from "./affected-workers.js";
import { ExcludedList } from "./excluded-list.js";
import { FormerHosts } from "./former-hosts.js";
import type { HostAgent } from "./host-agent.js";
import { LeaseStates } from "./lease-states.js";
import { findLeftBehind } from "./left-behind.js";
import { reportOnWorkers } from "./worker-report.js";
import type { Workers } from "./workers.js";

export interface Unavailability {
  /** The workers that are down, under the column that names them: `{ worker: { "iad-2": "dead" } }`. */
  readonly hosts: DownWorkers;
  /** Everything else that takes machines out of service, such as a drain. Absent if nothing does. */
  readonly out?: ReasonsToAvoid;
}

/** What listeners receive instead of a list of workers when any machine may be affected. */
const ALL_WORKERS = undefined;

export class MachineAvailability {
  /** If a new host takes over the name `iad-2`, this finds the old host's rows, whose machines are probably gone. */
  readonly formerHosts: FormerHosts;
  readonly #addressColumn: string;
  /** `database.orders` has each worker's administrative records: drains, shutdowns and removals. */
  readonly #database: HostAgent["database"];
  readonly #workers: Workers;
  readonly #leases: LeaseStates;
  readonly #listeners = new Set<(workers: readonly string[] | undefined) => void>();
  readonly #listForRouters: ExcludedList;
  #unconfirmed: ReadonlyMap<string, Unconfirmed> = new Map();

  constructor(
    daemon: Pick<HostAgent, "database" | "onEvent" | "replica" | "now">,
    workers: Workers,
    addressColumn: string,
  ) {
    this.formerHosts = new FormerHosts(daemon, workers, addressColumn);
    this.#addressColumn = addressColumn;
    this.#database = daemon.database;
    this.#workers = workers;
    this.#leases = new LeaseStates(daemon.database, workers);
    this.#listForRouters = new ExcludedList(daemon.database, workers, this);
    workers.onChanged((changed) => {
      this.#listForRouters.invalidate();
      for (const worker of changed) this.formerHosts.invalidate(worker);
      this.#notify(changed);
    });
    daemon.onEvent((event) => {
      if (event.kind === "changed") this.#onChangedRows(event.rows);
    });
  }

  /** `columns` are the columns that hold a machine's worker name. */
  reasonsToAvoid(machines: readonly MachineRow[], columns: readonly string[]): Unavailability {
    // Find the machines' workers. `hosts` lists the workers that are down. `reasons` lists the excluded and unconfirmed
    // workers, which `reportOnWorkers` looks up through the methods below.
    const { workers, hosts, reasons } = reportOnWorkers(machines, columns, this.#workers.down, this);
    // Rows that come from a former host with the same worker name.
    const leftBehind = findLeftBehind(this.formerHosts, machines, workers, this.#addressColumn);
    // Expired leases and failed checks. Kubernetes pods have no worker, so their leases are stored under `NO_WORKER`.
    const leaseFailures = this.#leases.reasonsToAvoid(machines, [...workers, NO_WORKER]);
    const out: ReasonsToAvoid = Object.assign(reasons, leftBehind, leaseFailures);
    return Object.keys(out).length === 0 ? { hosts } : { hosts, out };
  }

  // Exclusions. If an app has no other machines, lookups fall back on those of an unreachable worker. Lookups never
  // fall back on an excluded worker.

  /**
   * Returns why the worker is excluded: an automatic removal, a request, or the way it went down (say, an eviction).
   */
  exclusionOf(worker: string): Exclusion | undefined {
    if (this.isAutoRemoved(worker)) return "removed";
    return this.requestedExclusionOf(worker) ?? this.#workers.down.get(worker)?.exclusion;
  }

  /**
   * Whether the region has removed the worker automatically. Such a removal applies only while the worker's agent is
   * away.
   */
  isAutoRemoved(worker: string): boolean {
    if (!this.#workers.down.has(worker)) return false;
    return areAutoRemoved(this.#database.orders.of(worker), this.#workers.nodesOf(worker));
  }

  /** The exclusion that an operator or the host itself has requested: a drain, a shutdown or a removal. */
  requestedExclusionOf(worker: string): Exclusion | undefined {
    return administrativeExclusion(this.#database.orders.of(worker), this.#workers.nodesOf(worker));
  }

  get isRegionDrained(): boolean {
    return this.#database.orders.of(WHOLE_REGION).drain !== undefined;
  }

  /** For routers: the most recently drained or removed workers, preceded by `WHOLE_REGION` if the region is drained. */
  get excluded(): readonly string[] {
    return this.#listForRouters.get();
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
    this.#listForRouters.noteChangedRows(rows);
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
