/**
 * Finds the machines that are unhealthy according to their registrar: its lease lists one of their checks as failing,
 * or has expired.
 */
import {
  HOST_STATES,
  isAmongLapses,
  type MachineRow,
  type OutOfService,
  type Peer,
  type RegistrarState,
  parseRegistrarReport,
  rowPrefix,
  prefixesWithoutLiveLease,
  withoutOutput,
} from "@patina/endpoints";
import type { HostAgent } from "./host-agent.ts";
import type { WorkerLiveness } from "./worker-liveness.ts";

/** A summary of one worker's leases. A lease covers the machine ids with its prefix, such as `iad-2/docker/`. */
interface LeaseSummary {
  readonly expiredPrefixes: readonly string[];
  readonly validPrefixes: readonly string[];
  /** The cause of each failure without the check's output, by machine id. */
  readonly failing: ReadonlyMap<string, string>;
}

/** The cache of lease summaries is cleared at this size, because rows can name any number of workers. */
const WORKERS_KEPT_MAX = 20_000;

export class LeaseStates {
  readonly #database: HostAgent["database"];
  readonly #liveness: WorkerLiveness;
  /** A cache by worker, for the workers that have appeared in a response. */
  readonly #leaseSummaries = new Map<string, LeaseSummary>();
  /**
   * The names of the expired leases that the database still shows as valid, by worker. An agent that cannot write an
   * expiry, for example on a full disk, reports the expiry directly to its peers.
   */
  #unwrittenExpiries: ReadonlyMap<string, readonly string[]> = new Map();
  /** The workers that may just have rebooted. All their leases count as expired until their real state has arrived. */
  #withUnknownLeases: ReadonlySet<string> = new Set();
  /** Leases that are newer than those in a restored database, by worker. */
  #late: ReadonlyMap<string, readonly RegistrarState[]> = new Map();

  constructor(database: HostAgent["database"], liveness: WorkerLiveness) {
    this.#database = database;
    this.#liveness = liveness;
  }

  /** Returns the expired leases and failing checks that concern `machines`. */
  reasonsToAvoid(
    machines: readonly MachineRow[],
    workers: readonly string[],
  ): Pick<OutOfService, "registrars" | "checks"> {
    const summaries = workers.map((worker) => this.#leaseSummaryOf(worker));
    const withExpiredLeases = summaries.filter((it) => it.expiredPrefixes.length > 0);
    const failing = summaries.flatMap((it) => [...it.failing]);
    if (withExpiredLeases.length === 0 && failing.length === 0) return {};
    const ids = new Set(machines.map(({ id }) => String(id)));
    // Two leases can cover one machine, such as the leases of a Kubernetes cluster and of one of its namespaces. One
    // valid lease is enough, so `prefixesWithoutLiveLease` leaves out the machines that a valid lease still covers.
    const registrars = withExpiredLeases.flatMap((it) =>
      prefixesWithoutLiveLease(it.expiredPrefixes, it.validPrefixes, [...ids]),
    );
    const checks = failing.filter(([id]) => ids.has(id));
    return {
      ...(registrars.length > 0 && { registrars }),
      ...(checks.length > 0 && { checks: Object.fromEntries(checks) }),
    };
  }

  #leaseSummaryOf(worker: string): LeaseSummary {
    const cached = this.#leaseSummaries.get(worker);
    if (cached !== undefined) return cached;
    const leases = this.leasesOf(worker);
    const failures = leases.flatMap(({ report }) => Object.entries(parseRegistrarReport(report).failing));
    const summary = {
      expiredPrefixes: leases.filter((it) => it.isLapsed).map((it) => rowPrefix(worker, it.source)),
      validPrefixes: leases.filter((it) => !it.isLapsed).map((it) => rowPrefix(worker, it.source)),
      failing: new Map(failures.map(([id, text]) => [id, withoutOutput(text)])), // Stored by 0.7.0 with outputs.
    };
    if (this.#leaseSummaries.size >= WORKERS_KEPT_MAX) this.#leaseSummaries.clear();
    this.#leaseSummaries.set(worker, summary);
    return summary;
  }

  /** Returns the worker's leases from the database, with the unwritten expiries applied. */
  leasesOf(worker: string): RegistrarState[] {
    const namesReportedExpired = this.#unwrittenExpiries.get(worker) ?? [];
    const areUnknown = this.#withUnknownLeases.has(worker);
    return (this.#late.get(worker) ?? this.#database.registrars.of(worker)).map((it) =>
      areUnknown || isAmongLapses(it.source, namesReportedExpired) ? { ...it, isLapsed: true } : it,
    );
  }

  invalidate(worker: string): void {
    this.#leaseSummaries.delete(worker);
  }

  /**
   * Replaces the unwritten expiries with the nodes' latest reports. Returns the workers whose expiries have changed.
   */
  setUnwrittenExpiries(leaseNamesByNode: ReadonlyMap<string, readonly string[]>): string[] {
    const before = this.#unwrittenExpiries;
    const after = new Map<string, readonly string[]>();
    for (const [node, leaseNames] of leaseNamesByNode) {
      const worker = this.#database.workers.all().get(node);
      if (worker !== undefined && this.#representsWorker(node, worker)) after.set(worker, leaseNames);
    }
    this.#unwrittenExpiries = after;
    const workers = new Set([...before.keys(), ...after.keys()]);
    const changed = [...workers].filter((worker) => before.get(worker)?.join() !== after.get(worker)?.join());
    for (const worker of changed) this.invalidate(worker);
    return changed;
  }

  /** Returns the workers whose leases may have changed. */
  setLate(after: ReadonlyMap<string, readonly RegistrarState[]>): string[] {
    const before = this.#late;
    this.#late = after;
    const changed = [...before.keys(), ...after.keys()].filter((worker) => before.get(worker) !== after.get(worker));
    for (const worker of changed) this.invalidate(worker);
    return changed;
  }

  /** Returns the workers whose leases have become unknown or known. */
  setUnknownLeases(peers: readonly Peer[]): string[] {
    const before = this.#withUnknownLeases;
    const after = new Set(peers.flatMap(({ node, worker }) => (this.#representsWorker(node, worker) ? worker : [])));
    this.#withUnknownLeases = after;
    const changed = [...before, ...after].filter((worker) => before.has(worker) !== after.has(worker));
    for (const worker of changed) this.invalidate(worker);
    return changed;
  }

  /**
   * Whether a node's report of expiries counts for this worker. When a host is replaced, several hosts (nodes) can have
   * the same worker name, but only one holds the name. The other hosts know nothing about the holder's registrars, so
   * their reports serve only as a fallback.
   */
  #representsWorker(node: string, worker: string): boolean {
    const { holdsName, writes } = HOST_STATES[this.#liveness.stateOf(node)];
    // A host that may not write, such as a host that is still waiting for the name, never counts.
    if (!writes) return false;
    // Any other host that does not hold the name counts only while no agent with that name is reachable.
    return holdsName || this.#liveness.reachableNodesOf(worker).length === 0;
  }
}
