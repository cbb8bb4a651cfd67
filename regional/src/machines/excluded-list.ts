/**
 * Builds and caches the list of workers that have been drained, shut down or removed. Each such action is stored as an
 * "order", a replicated administrative record.
 *
 * A worker that is cut off from its region does not receive the order, and would keep sending traffic to its own
 * machines. The region therefore sends this list to the routers, which pass it on to that worker.
 */
import type { ChangedRow } from "@patina/base";
import { ORDERS, WORKERS_TABLE_NAME } from "@patina/database";
import { type Exclusion, WHOLE_REGION } from "@patina/endpoints";
import type { HostAgent } from "./host-agent.js";
import type { Workers } from "./workers.js";

/**
 * The most excluded workers that are reported to routers. Only a host that is still running needs the report, and it
 * will be among the most recently drained or removed.
 */
const EXCLUDED_MAX = 256;

interface Exclusions {
  readonly isRegionDrained: boolean;
  requestedExclusionOf(worker: string): Exclusion | undefined;
}

export class ExcludedList {
  readonly #database: HostAgent["database"];
  readonly #workers: Workers;
  readonly #exclusions: Exclusions;
  #cached: readonly string[] | undefined;

  constructor(database: HostAgent["database"], workers: Workers, exclusions: Exclusions) {
    this.#database = database;
    this.#workers = workers;
    this.#exclusions = exclusions;
  }

  /** Returns the workers' names, most recently excluded first. `WHOLE_REGION` precedes them in a drained region. */
  get(): readonly string[] {
    this.#cached ??= this.#build();
    return this.#cached;
  }

  invalidate(): void {
    this.#cached = undefined;
  }

  noteChangedRows(rows: readonly ChangedRow[]): void {
    if (rows.some(({ table }) => table === ORDERS.table || table === WORKERS_TABLE_NAME)) this.invalidate();
  }

  #build(): string[] {
    const excluded = this.#workers.names().filter((it) => this.#exclusions.requestedExclusionOf(it) !== undefined);
    const newestFirst = excluded.map((worker) => ({ worker, atMs: this.#latestOrderMs(worker) }));
    newestFirst.sort((a, b) => b.atMs - a.atMs);
    const names = newestFirst.slice(0, EXCLUDED_MAX).map(({ worker }) => worker);
    return this.#exclusions.isRegionDrained ? [WHOLE_REGION, ...names] : names;
  }

  #latestOrderMs(worker: string): number {
    return Math.max(...Object.values(this.#database.orders.of(worker)).map((order) => order?.atMs ?? 0));
  }
}
