/**
 * Filters saved ("salvaged") rows, which agents set aside when a restore reverted them. With the options of `patina
 * salvage`, an operator selects rows by table, writer and time, for example to replay everything except the writes of
 * the worker that made a mistake. A row's `origin` identifies its writer, and begins with that writer's node id.
 */
import { originNode } from "@patina/base";
import type { SalvagedRow } from "@patina/database";

export interface SalvageFilters {
  readonly table?: readonly string[];
  /** The writers to include, as worker names or prefixes of node ids. */
  readonly origin?: readonly string[];
  readonly exceptOrigin?: readonly string[];
  /** The time range, in Unix milliseconds. It includes `since`, and excludes `until`. */
  readonly since?: number;
  readonly until?: number;
}

export class RowFilter {
  /**
   * True once a deletion has been skipped because the filters could not be checked against it. It could be the very
   * mistake that the filters are meant to exclude.
   */
  hasUndecided = false;
  readonly #filters: SalvageFilters;
  readonly #workerByNode: ReadonlyMap<string, string>;
  readonly #workerNames: ReadonlySet<string>;
  /** The cluster's node ids, and the origin of every row passed to `passes`. `unknownWriters` checks against them. */
  readonly #seenOrigins: Set<string>;

  /** `workers` has the name of each node's worker. */
  constructor(filters: SalvageFilters, workers: ReadonlyMap<string, string>) {
    this.#filters = filters;
    this.#workerByNode = workers;
    this.#workerNames = new Set(workers.values());
    this.#seenOrigins = new Set(workers.keys());
  }

  /** Whether the row is selected. Also collects what `unknownWriters` and `hasUndecided` report afterwards. */
  passes({ table, origin, at, forgotten: isPurgedDeletion }: SalvagedRow): boolean {
    const { table: tables, origin: only, exceptOrigin = [], since = -Infinity, until = Infinity } = this.#filters;
    this.#seenOrigins.add(origin);
    if (tables !== undefined && !tables.includes(table)) return false;
    if (isPurgedDeletion === true && !this.#canJudgePurgedDeletion(at)) {
      this.hasUndecided = true;
      return false;
    }
    if (only !== undefined && !only.some((writer) => this.#matchesWriter(writer, origin))) return false;
    if (exceptOrigin.some((writer) => this.#matchesWriter(writer, origin))) return false;
    return Date.parse(at) >= since && Date.parse(at) < until;
  }

  /**
   * Once the record of a deletion has been purged, all that is known is "somebody deleted this row by 12:00". That is
   * enough for `--until 13:00`, but not for `--until 11:00`, for any `--since`, or for a filter on the writer.
   */
  #canJudgePurgedDeletion(latestPossibleTime: string): boolean {
    const { origin: only, exceptOrigin = [], since = -Infinity, until = Infinity } = this.#filters;
    const needsWriter = only !== undefined || exceptOrigin.length > 0;
    const needsExactTime = since > -Infinity || Date.parse(latestPossibleTime) >= until;
    return !needsWriter && !needsExactTime;
  }

  get tables(): readonly string[] {
    return this.#filters.table ?? [];
  }

  /**
   * The writers in the filters that match neither a node of the cluster nor any row seen so far. They are probably
   * typos.
   */
  get unknownWriters(): string[] {
    const { origin: only = [], exceptOrigin = [] } = this.#filters;
    return [...only, ...exceptOrigin].filter(
      (writer) => ![...this.#seenOrigins].some((it) => this.#matchesWriter(writer, it)),
    );
  }

  /**
   * Whether a row's origin matches a writer. If a name such as `a1` is both a worker and a prefix of a node id, it
   * means the worker.
   */
  #matchesWriter(writer: string, origin: string): boolean {
    return this.#workerNames.has(writer)
      ? this.#workerByNode.get(originNode(origin)) === writer
      : origin.startsWith(writer);
  }
}
