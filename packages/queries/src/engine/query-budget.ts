/**
 * Accounts for the memory of one live query (a SQL subscription), and tells `LiveQuery` how large the query may grow.
 * Three things are counted: result rows, bytes, and _matches_ (the combinations of joined rows that are remembered for
 * incremental updates). Each has a limit per query, and a limit for all queries together.
 *
 * For example, if the total limit is 1000 rows and other queries have 900, this query may have the free 100. But if all
 * 900 belong to one other caller, it may have its fair size of 500, and that caller then loses queries to make room.
 */
import type { AppError } from "@patina/base";
import { type LiveQueriesLimits, tooLarge } from "./limits.ts";
import { type QuerySpec, sizeOfSpec } from "./query-spec.ts";

export interface Usage {
  rows: number;
  matches: number;
  bytes: number;
}

/** The limits that callers share fairly. */
export type Unit = "rows" | "bytes";

/** A query's text counts this many times against the memory limit, because its plan contains several copies. */
const SPEC_COPIES = 4;

export class QueryBudget {
  /** This query's contribution to `#totals`. */
  readonly used: Usage = { rows: 0, matches: 0, bytes: 0 };
  /** The usage of all queries. Their budgets all update this one object. */
  readonly #totals: Usage;
  readonly #limits: LiveQueriesLimits;
  /** The bytes that are counted for the query's SQL and parameters. */
  readonly #specBytes: number;
  readonly #fairSize: (unit: Unit) => number;
  #isReleased = false;

  constructor(spec: QuerySpec, limits: LiveQueriesLimits, totals: Usage, fairSize: (unit: Unit) => number) {
    this.#specBytes = SPEC_COPIES * sizeOfSpec(spec);
    this.#limits = limits;
    this.#totals = totals;
    this.#fairSize = fairSize;
  }

  /** Returns an error if a result of this size would not fit. */
  limitError(rows: number, bytes: number): AppError | undefined {
    const rowsMax = this.rowsMax(rows);
    const bytesMax = this.bytesMax(bytes);
    if (rows > rowsMax) return tooLarge(rowsMax, "rows");
    if (bytes > bytesMax) return tooLarge(Math.max(0, bytesMax), "bytes");
    return undefined;
  }

  /** The most rows that the query may have. Its fair size is computed only if the `wanted` rows are not free. */
  rowsMax(wanted = this.#limits.rowsMax): number {
    const free = this.#limits.rowsTotalMax - this.#usedByOthers("rows");
    const room = wanted <= free ? free : Math.max(free, this.#fairSize("rows"));
    return Math.min(this.#limits.rowsMax, room);
  }

  /** Like `rowsMax`, for bytes. It is negative if the other queries leave no room even for this query's text. */
  bytesMax(wanted = this.#limits.resultBytesMax): number {
    const free = this.#limits.bytesTotalMax - this.#usedByOthers("bytes");
    const room = wanted + this.#specBytes <= free ? free : Math.max(free, this.#fairSize("bytes"));
    return Math.min(this.#limits.resultBytesMax, room - this.#specBytes);
  }

  matchesMax(): number {
    const free = this.#limits.matchesTotalMax - this.#usedByOthers("matches");
    return Math.max(0, Math.min(this.#limits.matchesMax, free));
  }

  /** Replaces the query's previous size in the totals. */
  record(rows: number, rowBytes: number, matches: number): void {
    const bytes = this.#isReleased ? 0 : rowBytes + this.#specBytes;
    this.#totals.bytes += bytes - this.used.bytes;
    this.#totals.rows += rows - this.used.rows;
    this.#totals.matches += matches - this.used.matches;
    Object.assign(this.used, { rows, matches, bytes });
  }

  /** Removes a closed query from the totals. */
  release(): void {
    this.#isReleased = true;
    this.record(0, 0, 0);
  }

  #usedByOthers(what: keyof Usage): number {
    return this.#totals[what] - this.used[what];
  }
}
