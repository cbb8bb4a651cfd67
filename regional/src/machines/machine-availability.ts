/**
 * Collects the reasons, beyond a machine's own row, why the machine should not get traffic. For example, its worker may
 * be down or drained, its registrar's lease may have expired, or the row may come from a former host with the same
 * worker name. None of these events changes the machine's row, so every response calls `about` and sends the result
 * along with the rows. An "exclusion" is a reason, such as a drain, that applies even if the app has no other machines.
 */
import type { ChangedRow } from "@patina/base";
import {
  areAutoRemoved,
  type Exclusion,
  type DownWorkers,
  HOST_STATES,
  isAmongLapses,
  type MachineRow,
  NO_WORKER,
  orderedExclusion,
  type Out,
  type RegistrarState,
  reportIn,
  rowPrefix,
  silentPrefixes,
  type Unconfirmed,
  WHOLE_REGION,
} from "@patina/endpoints";
import { ORDERS, WORKERS_TABLE_NAME } from "@patina/database";
import { FormerHosts } from "./former-hosts.js";
import type { HostAgent } from "./host-agent.js";
import type { Workers } from "./workers.js";

export interface Unavailability {
  /** The workers that are down, grouped by the column that names them. */
  readonly hosts: DownWorkers;
  /** All other reasons to avoid machines. Absent if there are none. */
  readonly out?: Out;
}

/** A summary of one worker's leases. Each lease covers the rows whose ids begin with a certain prefix. */
interface LeaseSummary {
  /** The id prefixes of the expired leases. */
  readonly silent: readonly string[];
  /** The id prefixes of the valid leases. */
  readonly running: readonly string[];
  /** The output of each failing health check, by machine id. */
  readonly failing: ReadonlyMap<string, string>;
}

/** The cache of lease summaries is cleared at this size, because rows can name any number of workers. */
const WORKERS_KEPT_MAX = 20_000;
/**
 * The most excluded workers that are reported to routers. Only a host that is still running needs the report, and it
 * will be among the most recently drained or removed.
 */
const EXCLUDED_MAX = 256;

export class MachineAvailability {
  readonly formerHosts: FormerHosts;
  readonly #addressColumn: string;
  readonly #database: HostAgent["database"];
  readonly #workers: Workers;
  /** A cache by worker, for the workers that have appeared in a response. */
  readonly #leaseSummaries = new Map<string, LeaseSummary>();
  readonly #listeners = new Set<(workers: readonly string[] | undefined) => void>();
  #excluded: readonly string[] | undefined;
  /**
   * For each worker, the leases that have expired although its agent could not write the expiry, for example on a full
   * disk.
   */
  #unwrittenExpiries: ReadonlyMap<string, readonly string[]> = new Map();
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
    workers.onChanged((changed) => {
      this.#excluded = undefined;
      for (const worker of changed) this.formerHosts.forget(worker);
      this.#notify(changed);
    });
    daemon.onEvent((event) => {
      if (event.kind !== "changed") return;
      // Orders are administrative states, such as drains. Like the registrars' leases, they are keyed by the worker's
      // name.
      const rows = event.rows.filter(
        ({ table }) => table === ORDERS.table || table === this.#database.registrars.table,
      );
      if (event.rows.some(({ table }) => table === ORDERS.table || table === WORKERS_TABLE_NAME))
        this.#excluded = undefined;
      const changed = [...new Set([...rows.map(({ key }) => String(key[0])), ...this.#reusedNames(event.rows)])];
      for (const worker of changed) {
        this.#leaseSummaries.delete(worker);
        this.formerHosts.forget(worker);
      }
      // A region's drain and a Kubernetes cluster's lease belong to no single worker, so they can affect any app.
      const affectsAllApps = [WHOLE_REGION, NO_WORKER].some((name) => changed.includes(name));
      if (changed.length > 0) this.#notify(affectsAllApps ? undefined : changed);
    });
  }

  /** The listener is called with the workers whose machines may have changed their health, or with undefined for all. */
  onChanged(listener: (workers: readonly string[] | undefined) => void): void {
    this.#listeners.add(listener);
  }

  /**
   * Records the lease expiries that agents could not write, given by node. Reports from a former host, or from one that
   * is waiting for its worker name, are ignored, because they say nothing about the registrars of the host that holds
   * the name.
   */
  noteLapses(lapses: ReadonlyMap<string, readonly string[]>): void {
    const before = this.#unwrittenExpiries;
    const expiriesByWorker = [...lapses].flatMap(([node, sources]) => {
      const worker = this.#database.workers.all().get(node);
      const { holdsName, writes } = HOST_STATES[this.#workers.stateOf(node)];
      if (worker === undefined || !writes) return [];
      // A host that does not hold the name counts only while no agent with that name is reachable.
      return holdsName || this.#workers.reachableNodesOf(worker).length === 0 ? [[worker, sources] as const] : [];
    });
    this.#unwrittenExpiries = new Map(expiriesByWorker);
    const changed = [...new Set([...before.keys(), ...this.#unwrittenExpiries.keys()])].filter(
      (worker) => before.get(worker)?.join() !== this.#unwrittenExpiries.get(worker)?.join(),
    );
    for (const worker of changed) this.#leaseSummaries.delete(worker);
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

  /** The worker's leases as recorded in the database, corrected by any expiries that its agent could not write. */
  registrarsOf(worker: string): RegistrarState[] {
    const unwritten = this.#unwrittenExpiries.get(worker) ?? [];
    return this.#database.registrars
      .of(worker)
      .map((it) => (isAmongLapses(it.source, unwritten) ? { ...it, isLapsed: true } : it));
  }

  get isRegionDrained(): boolean {
    return this.#database.orders.of(WHOLE_REGION).drain !== undefined;
  }

  /** The exclusion that an operator or the host itself has requested: a drain, a shutdown or a removal. */
  requestedExclusionOf(worker: string): Exclusion | undefined {
    return orderedExclusion(this.#database.orders.of(worker), this.#workers.nodesOf(worker));
  }

  /**
   * The most recently drained or removed workers, preceded by `WHOLE_REGION` if the region is drained. See
   * `AgentStatus.excluded`.
   */
  get excluded(): readonly string[] {
    const latestMs = (worker: string): number =>
      Math.max(...Object.values(this.#database.orders.of(worker)).map((order) => order?.atMs ?? 0));
    return (this.#excluded ??= [
      ...(this.isRegionDrained ? [WHOLE_REGION] : []),
      ...this.#workers
        .names()
        .flatMap((worker) =>
          this.requestedExclusionOf(worker) === undefined ? [] : [{ worker, atMs: latestMs(worker) }],
        )
        .sort((a, b) => b.atMs - a.atMs)
        .slice(0, EXCLUDED_MAX)
        .map(({ worker }) => worker),
    ]);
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

  exclusionOf(worker: string): Exclusion | undefined {
    if (this.isAutoRemoved(worker)) return "removed";
    return this.requestedExclusionOf(worker) ?? this.#workers.down.get(worker)?.exclusion;
  }

  /**
   * Returns the reasons to avoid any of these machines. `columns` are the columns that hold a machine's worker name.
   */
  about(machines: readonly MachineRow[], columns: readonly string[]): Unavailability {
    const drained = this.isRegionDrained;
    const namesIn = (column: string): string[] => [
      ...new Set(machines.flatMap((row) => (typeof row[column] === "string" && row[column] !== "" ? row[column] : []))),
    ];
    const workersByColumn = new Map(columns.map((column) => [column, namesIn(column)]));
    const allWorkers = [...new Set([...workersByColumn.values()].flat())];
    const exclusions = new Map(entriesOf(allWorkers, (worker) => this.exclusionOf(worker)));
    // Subscribers of earlier releases understand only `hosts`, so a drained worker is also reported there, as `left`.
    const stateOf = (worker: string): "dead" | "left" | undefined =>
      this.#workers.down.get(worker)?.state ?? (drained || exclusions.has(worker) ? "left" : undefined);
    const hosts = Object.fromEntries(
      [...workersByColumn].map(([column, workers]) => [column, Object.fromEntries(entriesOf(workers, stateOf))]),
    );
    // Workers that have been unreachable for so long that their machines no longer count towards the region's capacity.
    const departed = allWorkers.filter(
      (worker) => this.#workers.down.get(worker)?.isLongGone === true && !exclusions.has(worker),
    );
    const unconfirmed =
      this.#unconfirmed.size === 0 ? [] : entriesOf(allWorkers, (worker) => this.#unconfirmed.get(worker));
    const out = {
      ...(drained && { drained }),
      ...(exclusions.size > 0 && { workers: Object.fromEntries(exclusions) }),
      ...(departed.length > 0 && { departed }),
      ...(unconfirmed.length > 0 && { unconfirmed: Object.fromEntries(unconfirmed) }),
      ...this.#formerHostReasons(machines, allWorkers),
      ...this.#registrarReasons(machines, [...allWorkers, NO_WORKER]),
    };
    return Object.keys(out).length === 0 ? { hosts } : { hosts, out };
  }

  /** Returns the names of removed workers that these changed rows assign to an agent again. */
  #reusedNames(rows: readonly ChangedRow[]): string[] {
    const nodes = rows.flatMap(({ table, key }) => (table === WORKERS_TABLE_NAME ? String(key[0]) : []));
    if (nodes.length === 0) return [];
    const names = this.#database.workers.all();
    return nodes
      .flatMap((node) => names.get(node) ?? [])
      .filter((it) => this.#database.orders.of(it).removal !== undefined);
  }

  #formerHostReasons(machines: readonly MachineRow[], workers: readonly string[]): Pick<Out, "former"> {
    // The set is built only on demand, because few workers have machines from a former host.
    let ids: ReadonlySet<string> | undefined;
    const former = entriesOf(workers, (worker) => {
      const waiting = this.formerHosts.waiting(worker).filter(({ id }) => {
        ids ??= new Set(machines.map((row) => String(row["id"] ?? row[this.#addressColumn])));
        return ids.has(id);
      });
      return waiting.length === 0 ? undefined : Object.fromEntries(waiting.map(({ id }) => [id, true as const]));
    });
    return former.length === 0 ? {} : { former: Object.fromEntries(former) };
  }

  /** The expired leases and the failing health checks that concern these machines. */
  #registrarReasons(machines: readonly MachineRow[], workers: readonly string[]): Pick<Out, "registrars" | "checks"> {
    const summaries = workers.map((worker) => this.#leaseSummaryOf(worker));
    const silent = summaries.flatMap((it) => it.silent);
    const failing = summaries.flatMap((it) => [...it.failing]);
    if (silent.length + failing.length === 0) return {};
    const ids = new Set(machines.map(({ id }) => String(id)));
    const registrars = summaries.flatMap((it) =>
      it.silent.length === 0 ? [] : silentPrefixes(it.silent, it.running, [...ids]),
    );
    const checks = failing.filter(([id]) => ids.has(id));
    return {
      ...(registrars.length > 0 && { registrars }),
      ...(checks.length > 0 && { checks: Object.fromEntries(checks) }),
    };
  }

  #leaseSummaryOf(worker: string): LeaseSummary {
    const known = this.#leaseSummaries.get(worker);
    if (known !== undefined) return known;
    const states = this.registrarsOf(worker);
    const summary = {
      silent: states.flatMap(({ source, isLapsed }) => (isLapsed ? rowPrefix(worker, source) : [])),
      running: states.flatMap(({ source, isLapsed }) => (isLapsed ? [] : rowPrefix(worker, source))),
      failing: new Map(states.flatMap(({ report }) => Object.entries(reportIn(report).failing))),
    };
    if (this.#leaseSummaries.size >= WORKERS_KEPT_MAX) this.#leaseSummaries.clear();
    this.#leaseSummaries.set(worker, summary);
    return summary;
  }

  #notify(workers: readonly string[] | undefined): void {
    for (const listener of this.#listeners) listener(workers);
  }
}

function entriesOf<T>(keys: readonly string[], valueOf: (key: string) => T | undefined): (readonly [string, T])[] {
  return keys.flatMap((key) => {
    const value = valueOf(key);
    return value === undefined ? [] : [[key, value] as const];
  });
}
