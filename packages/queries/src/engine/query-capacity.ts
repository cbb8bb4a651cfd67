/**
 * Decides which live query (a SQL subscription) has to be closed when all queries together reach a limit. `LiveQueries`
 * asks this class, and does the closing. A _dormant_ query has no clients, and keeps its rows only on disk.
 *
 *   too many queries               a dormant query is closed, or else the API caller with the most queries loses one
 *   too many rows or bytes         the caller that uses the most loses its largest query
 *   too many bytes while dormant   the queries that have been dormant longest are closed
 */
import { AppError, type FairShares } from "@patina/base";
import { fairSize, queryToEvict, type Sized } from "./fair-sizes.ts";
import { evictionError, type LiveQueriesLimits, unknownQuery } from "./limits.ts";
import type { LiveQuery } from "./live-query.ts";
import type { Unit, Usage } from "./query-budget.ts";

/** `isCrowded` is true once the queries use more than this fraction of a total limit. */
const CROWDED_SHARE = 0.5;
const NO_CALLER = "";

export class QueryCapacity {
  /** The usage of all queries together. Each query keeps its own part up to date. */
  readonly totals: Usage = { rows: 0, matches: 0, bytes: 0 };
  readonly #queries: ReadonlyMap<string, LiveQuery>;
  readonly #callers: FairShares<string>;
  readonly #limits: LiveQueriesLimits;
  /** The sizes of the queries that have become dormant, by id and oldest first. */
  readonly #dormantBytes = new Map<string, number>();

  /** `queries` are the open queries by id, and `callers` knows who uses each id. This class only reads them. */
  constructor(queries: ReadonlyMap<string, LiveQuery>, callers: FairShares<string>, limits: LiveQueriesLimits) {
    this.#queries = queries;
    this.#callers = callers;
    this.#limits = limits;
  }

  /** True if a new query might reach one of the limits. */
  get isCrowded(): boolean {
    const { rows, bytes, matches } = this.totals;
    const { queriesMax, rowsTotalMax, bytesTotalMax, matchesTotalMax } = this.#limits;
    const usedFraction = Math.max(rows / rowsTotalMax, bytes / bytesTotalMax, matches / matchesTotalMax);
    return this.#queries.size >= queriesMax || usedFraction > CROWDED_SHARE;
  }

  /** Returns the query to close for a new one, if any. Throws `too-many` if the caller already has its fair share. */
  evictionForNewQuery(caller: string): { query: LiveQuery; error: AppError } | undefined {
    if (this.#queries.size < this.#limits.queriesMax) return undefined;
    // A dormant query without `columns` is spared, since it is new and has yet to run.
    const dormant = [...this.#queries.values()].find(({ isDormant, columns }) => isDormant && columns !== undefined);
    if (dormant !== undefined) return { query: dormant, error: unknownQuery(dormant.id) };
    const query = this.#queries.get(this.#callers.itemToEvictFor(caller) ?? "");
    if (query !== undefined) return { query, error: evictionError("queries") };
    throw new AppError("too-many", `${this.#queries.size} live queries are open already`, {
      hint: "Close some, or share them: subscribers with the same text and parameters share one query.",
    });
  }

  /** Returns the next query to close, as long as the total of this unit exceeds its limit. */
  nextToEvict(unit: Unit): LiveQuery | undefined {
    return this.totals[unit] > this.#totalMax(unit) ? queryToEvict(this.#sizes(unit)) : undefined;
  }

  /** The size to which a query is entitled, even if other callers' queries must be closed to make room. */
  fairSize(query: LiveQuery, unit: Unit): number {
    const others = this.#sizes(unit).filter((it) => it.query !== query);
    return fairSize(others, this.#chargedCaller(query), this.#totalMax(unit));
  }

  /** Counts a query that has become dormant, and returns the ids of the dormant queries that no longer fit. */
  addDormant(id: string, bytes: number): string[] {
    this.#dormantBytes.set(id, bytes);
    let total = [...this.#dormantBytes.values()].reduce((sum, size) => sum + size, 0);
    const idsToClose: string[] = [];
    for (const [oldestId, size] of this.#dormantBytes) {
      if (total <= this.#limits.restingBytesMax) break;
      total -= size;
      idsToClose.push(oldestId);
    }
    return idsToClose;
  }

  removeDormant(id: string): void {
    this.#dormantBytes.delete(id);
  }

  #totalMax(unit: Unit): number {
    return unit === "rows" ? this.#limits.rowsTotalMax : this.#limits.bytesTotalMax;
  }

  #sizes(unit: Unit): Sized<LiveQuery>[] {
    return [...this.#queries.values()].map((query) => {
      return { query, share: this.#chargedCaller(query), size: query.budget.used[unit] };
    });
  }

  /** Several callers may share a query, but it counts against only one of them. */
  #chargedCaller({ id }: LiveQuery): string {
    return this.#callers.payerOf(id) ?? NO_CALLER;
  }
}
