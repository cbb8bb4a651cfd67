/**
 * Tells `MachineAvailability` what the registrars' leases mean for machines. A registrar writes a worker's machine rows
 * and runs their health checks. Its lease, whose name is called its `source`, covers the rows whose ids begin with a
 * certain prefix. When the lease expires ("lapses"), those machines count as unhealthy.
 *
 * An expiry is normally a replicated row. An agent that cannot write it, for example on a full disk, reports it to its
 * peers instead, and this class combines both kinds.
 */
import {
  HOST_STATES,
  isAmongLapses,
  type MachineRow,
  type Out,
  type RegistrarState,
  reportIn,
  rowPrefix,
  silentPrefixes,
} from "@patina/endpoints";
import type { HostAgent } from "./host-agent.js";
import type { Workers } from "./workers.js";

interface LeaseSummary {
  readonly expiredPrefixes: readonly string[];
  readonly validPrefixes: readonly string[];
  /** The output of each failing health check, by machine id. */
  readonly failing: ReadonlyMap<string, string>;
}

/** The cache of lease summaries is cleared at this size, because rows can name any number of workers. */
const WORKERS_KEPT_MAX = 20_000;

export class LeaseStates {
  readonly #database: HostAgent["database"];
  readonly #workers: Workers;
  /** A cache by worker, for the workers that have appeared in a response. */
  readonly #leaseSummaries = new Map<string, LeaseSummary>();
  /** For each worker, the leases that have expired although its agent could not write the expiry. */
  #unwrittenExpiries: ReadonlyMap<string, readonly string[]> = new Map();

  constructor(database: HostAgent["database"], workers: Workers) {
    this.#database = database;
    this.#workers = workers;
  }

  /** The id prefixes of expired leases (`registrars`) and the failing health checks that concern these machines. */
  reasonsToAvoid(machines: readonly MachineRow[], workers: readonly string[]): Pick<Out, "registrars" | "checks"> {
    const summaries = workers.map((worker) => this.#leaseSummaryOf(worker));
    const withExpiredLeases = summaries.filter((it) => it.expiredPrefixes.length > 0);
    const failing = summaries.flatMap((it) => [...it.failing]);
    if (withExpiredLeases.length === 0 && failing.length === 0) return {};
    const ids = new Set(machines.map(({ id }) => String(id)));
    const registrars = withExpiredLeases.flatMap((it) =>
      silentPrefixes(it.expiredPrefixes, it.validPrefixes, [...ids]),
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
    const states = this.registrarsOf(worker);
    const summary = {
      expiredPrefixes: states.filter((it) => it.isLapsed).map((it) => rowPrefix(worker, it.source)),
      validPrefixes: states.filter((it) => !it.isLapsed).map((it) => rowPrefix(worker, it.source)),
      failing: new Map(states.flatMap(({ report }) => Object.entries(reportIn(report).failing))),
    };
    if (this.#leaseSummaries.size >= WORKERS_KEPT_MAX) this.#leaseSummaries.clear();
    this.#leaseSummaries.set(worker, summary);
    return summary;
  }

  /** The worker's leases as recorded in the database, corrected by any expiries that its agent could not write. */
  registrarsOf(worker: string): RegistrarState[] {
    const unwritten = this.#unwrittenExpiries.get(worker) ?? [];
    return this.#database.registrars
      .of(worker)
      .map((it) => (isAmongLapses(it.source, unwritten) ? { ...it, isLapsed: true } : it));
  }

  invalidate(worker: string): void {
    this.#leaseSummaries.delete(worker);
  }

  /** Replaces the expiries that agents could not write. Returns the workers for which they have changed. */
  setUnwrittenExpiries(sourcesByNode: ReadonlyMap<string, readonly string[]>): string[] {
    const before = this.#unwrittenExpiries;
    const after = new Map<string, readonly string[]>();
    for (const [node, sources] of sourcesByNode) {
      const worker = this.#database.workers.all().get(node);
      if (worker !== undefined && this.#representsWorker(node, worker)) after.set(worker, sources);
    }
    this.#unwrittenExpiries = after;
    const workers = new Set([...before.keys(), ...after.keys()]);
    const changed = [...workers].filter((worker) => before.get(worker)?.join() !== after.get(worker)?.join());
    for (const worker of changed) this.invalidate(worker);
    return changed;
  }

  /**
   * Several hosts can have the same worker name. Reports from a former host, or from one that is waiting for the name,
   * are ignored, because they say nothing about the registrars of the host that holds the name.
   */
  #representsWorker(node: string, worker: string): boolean {
    const { holdsName, writes: mayWrite } = HOST_STATES[this.#workers.stateOf(node)];
    if (!mayWrite) return false;
    // A host that does not hold the name counts only while no agent with that name is reachable.
    return holdsName || this.#workers.reachableNodesOf(worker).length === 0;
  }
}
