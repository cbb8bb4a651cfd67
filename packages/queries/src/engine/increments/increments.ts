/**
 * Updates the result of one live query (a SQL subscription) from the keys of changed rows, without running it in full.
 * A _source_ is a table in the query's FROM clause. A _match_ is one combination of source rows that the query joins,
 * written as their keys. Suppose that host 2 changes under a query of `tasks JOIN hosts`:
 *
 * 1. Look up the remembered matches that contained host 2, and read those that contain it now.
 * 2. Recompute the part of the result that depends on them.
 * 3. Remember the new matches instead of the old ones.
 *
 * Rows are read in their current state, so a key that is reported late or twice does no harm.
 */
import { must, type SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { TableKeys } from "../changed-keys.ts";
import type { KeyedPlan } from "../plan/keyed-plan.ts";
import { matchText } from "../plan/match.ts";
import type { Plan } from "../plan/plan.ts";
import { syncGroups } from "./group-sync.ts";
import { KeyReader } from "./key-reader.ts";
import { MatchSet, type Source } from "./match-set.ts";
import { MatchTracker } from "./match-tracker.ts";
import type { QueryIndex } from "./query-index.ts";

/**
 * Maps the key of a result row (its match, or its GROUP BY values) to its new cells, or to `NOT_IN_RESULT` if the row
 * is gone.
 */
export type RowUpdates = Map<string, string | undefined>;

export interface IncrementalUpdaterOptions<Query> {
  readonly db: Database;
  readonly index: QueryIndex<Query>;
  readonly query: Query;
  readonly plan: Plan;
  readonly cellsText: (cells: readonly SqlValue[]) => string;
  /** Called before each statement. Throws when the query's time is up. */
  readonly onStep: () => void;
}

type KeysBySource<Query> = ReadonlyMap<Source<Query>, ReadonlySet<string>>;

const NOT_IN_RESULT = undefined;

export class IncrementalUpdater<Query> {
  readonly #plan: KeyedPlan;
  /** Holds the remembered matches, and reads the current ones from the database. */
  readonly #matches: MatchTracker<Query>;
  /** Runs one of the plan's statements for one key. */
  readonly #reader: KeyReader;
  /** How many columns the user's query selects. The plan's statements append further columns, which hold the match. */
  readonly #columnCount: number;
  readonly #cellsText: (cells: readonly SqlValue[]) => string;

  constructor({ db, index, query, plan, cellsText, onStep }: IncrementalUpdaterOptions<Query>) {
    this.#plan = must(plan.keyed, "a keyed plan");
    const remembered = new MatchSet(this.#plan, index, query);
    this.#reader = new KeyReader(db, plan.bound, onStep);
    this.#matches = new MatchTracker(this.#plan, remembered, this.#reader);
    this.#columnCount = plan.columns.length;
    this.#cellsText = cellsText;
  }

  /** The number of matches. */
  get size(): number {
    return this.#matches.remembered.size;
  }

  /** Remembers a match that was found by the last whole run, which executed the query's full SQL. */
  add(match: string): void {
    this.#matches.remembered.add(match);
  }

  close(): void {
    this.#matches.remembered.close();
  }

  /**
   * Returns the changed result rows. If this throws or returns "needs-whole-run", the object must not be used again.
   */
  update(changes: readonly TableKeys[]): RowUpdates | "needs-whole-run" {
    this.#reader.beginUpdate();
    const keysBySource = this.#matches.keysToReread(changes);
    // `unit` is the smallest part of the result that can be recomputed: a row, a group, or else the whole query.
    if (this.#plan.unit === "row") return this.#updateRows(keysBySource);
    if (this.#plan.unit === "group") return this.#updateGroups(keysBySource);
    return this.#touchesAnyMatch(keysBySource) ? "needs-whole-run" : new Map<string, string>();
  }

  /** Updates a query in which each result row comes from one match. The match is then the result row's key. */
  #updateRows(keysBySource: KeysBySource<Query>): RowUpdates {
    const updates: RowUpdates = new Map();
    for (const [source, keys] of keysBySource) {
      const rowsSql = must(source.rowsSql, "a statement for result rows");
      for (const key of keys) {
        const oldMatches = new Set(source.matches.get(key));
        // Usually this set starts empty, and is filled from the result rows below. Only a LEFT JOIN reads its matches
        // separately, because some have no result row: `WHERE hosts.id IS NULL` hides the match of task 7 and host 2.
        const newMatches = new Set(this.#matches.read(source, key));
        // Remove all the old result rows, and then put back those that the database returns now.
        for (const match of oldMatches) updates.set(match, NOT_IN_RESULT);
        for (const row of this.#reader.read(rowsSql, key)) {
          const match = matchText(this.#plan, row, this.#columnCount);
          newMatches.add(match);
          updates.set(match, this.#formatCells(row));
        }
        this.#matches.replace(oldMatches, newMatches);
      }
    }
    return updates;
  }

  /** Updates a query with GROUP BY, by recomputing each group to which a changed row belonged or now belongs. */
  #updateGroups(keysBySource: KeysBySource<Query>): RowUpdates | "needs-whole-run" {
    const statements = must(this.#plan.group, "statements for groups");
    const groups = new Set<string>();
    for (const [source, keys] of keysBySource) {
      for (const key of keys) {
        // The list has the group of each old and each new match of the row.
        for (const group of this.#matches.refreshAndListGroups(source, key)) groups.add(group);
      }
    }
    // Recomputing host 2's group may count a new task whose key has not been reported yet. Remember that task's match
    // first. Otherwise, if the task were deleted now, nothing would show that it was counted in this group.
    if (syncGroups(this.#matches, statements, groups) === "needs-whole-run") return "needs-whole-run";

    const updates: RowUpdates = new Map();
    for (const group of groups) {
      updates.set(group, NOT_IN_RESULT);
      for (const row of this.#reader.read(statements.rowsSql, group)) updates.set(group, this.#formatCells(row));
    }
    return updates;
  }

  /**
   * Whether any changed row was or is part of a match. If none is, the result is unchanged, so even a query that can
   * only be recomputed as a whole, such as a query with LIMIT, needs no run.
   */
  #touchesAnyMatch(keysBySource: KeysBySource<Query>): boolean {
    for (const [source, keys] of keysBySource) {
      let touchedCount = 0; // The lists below have an entry for each old and each new match, even without GROUP BY.
      for (const key of keys) touchedCount += this.#matches.refreshAndListGroups(source, key).length;
      if (touchedCount > 0) return true;
    }
    return false;
  }

  #formatCells(row: readonly SqlValue[]): string {
    return this.#cellsText(row.slice(0, this.#columnCount));
  }
}
