/**
 * Updates the result of one live query (a SQL subscription) from the keys of changed rows, without running it in full.
 * A _source_ is a table in the query's FROM clause. A _match_ is one combination of source rows that the query joins,
 * written as their keys. Suppose that host 2 changes under a query of `tasks JOIN hosts`:
 *
 * 1. Look up the remembered matches that contained host 2, and read those that contain it now.
 * 2. Recompute the part of the result that depends on them. The plan's `unit` says what that is: with `row`, each match
 *    is one result row; with `group`, the GROUP BY groups of these matches; with `query`, everything, so the caller
 *    has to run the query in full.
 * 3. Remember the new matches instead of the old ones.
 *
 * Rows are read in their current state, so a key that is reported late or twice does no harm.
 */
import { must, type SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { TableKeys } from "../changed-keys.js";
import type { KeyedPlan, KeyedSource } from "../plan/keyed-plan.js";
import { groupOf, isGarbled, keysOf, matchText } from "../plan/match.js";
import type { Plan } from "../plan/plan.js";
import { keyText } from "../value-text.js";
import { KeyReader } from "./key-reader.js";
import { MatchSet, type Source } from "./match-set.js";
import type { QueryIndex } from "./query-index.js";

/**
 * Maps the key of a result row (its match, or its GROUP BY values) to its new cells. An affected row is first entered
 * as `NOT_IN_RESULT`, and gets its cells if it turns out to still exist.
 */
export type RowUpdates = Map<string, string | undefined>;

export interface IncrementsOptions<Query> {
  readonly db: Database;
  readonly index: QueryIndex<Query>;
  readonly query: Query;
  readonly plan: Plan;
  readonly cellsText: (cells: readonly SqlValue[]) => string;
  /** Called before each statement. Throws when the query's time is up. */
  readonly onStep: () => void;
}

const NOT_IN_RESULT = undefined;

export class Increments<Query> {
  readonly #plan: KeyedPlan;
  readonly #matches: MatchSet<Query>;
  readonly #reader: KeyReader;
  /** The number of the query's own columns. The plan's statements select each row's match after them. */
  readonly #columnCount: number;
  readonly #cellsText: (cells: readonly SqlValue[]) => string;

  constructor({ db, index, query, plan, cellsText, onStep }: IncrementsOptions<Query>) {
    this.#plan = must(plan.keyed, "a keyed plan");
    this.#matches = new MatchSet(this.#plan, index, query);
    this.#reader = new KeyReader(db, plan.bound, onStep);
    this.#columnCount = plan.columns.length;
    this.#cellsText = cellsText;
  }

  /** The number of matches. */
  get size(): number {
    return this.#matches.size;
  }

  /** Remembers a match that the last full run has found. */
  add(match: string): void {
    this.#matches.add(match);
  }

  close(): void {
    this.#matches.close();
  }

  /** Returns the changed result rows. After it has asked for a run or thrown, this object must not be used again. */
  update(changes: readonly TableKeys[]): RowUpdates | "needs-whole-run" {
    const { unit, group: groupStatements } = this.#plan;
    const updates: RowUpdates = new Map();
    this.#reader.beginUpdate();
    for (const [source, keys] of this.#keysToReread(changes)) {
      for (const key of keys) this.#reread(source, key, updates);
      const isResultAffected = updates.size > 0;
      if (unit === "query" && isResultAffected) return "needs-whole-run";
    }
    const isGrouped = groupStatements !== undefined;
    return isGrouped ? this.#recomputeGroups(groupStatements, updates) : updates;
  }

  #keysToReread(changes: readonly TableKeys[]): Map<Source<Query>, Set<string>> {
    const keysBySource = new Map(this.#matches.sources.map((source) => [source, new Set<string>()]));
    // Every match has a row of the first table in FROM, so any match can be reread through that table's key.
    const [firstSourceKeys] = keysBySource.values();
    for (const [source, sourceKeys] of keysBySource) {
      const changedKeys = changes.flatMap(({ table, keys }) => (table === source.table ? keys.map(keyText) : []));
      const isLeftJoined = source.isOptional;
      if (!isLeftJoined) {
        for (const key of changedKeys) sourceKeys.add(key);
        continue;
      }
      // The source is on the right side of a LEFT JOIN. In `tasks LEFT JOIN hosts`, deleting a host leaves its tasks in
      // the result with NULLs, which reading by the host's key would not find. Its tasks are therefore reread instead.
      for (const key of changedKeys) {
        const oldAndNewMatches = [...source.matches.get(key), ...this.#readMatches(source, key)];
        for (const match of oldAndNewMatches) firstSourceKeys?.add(firstSourceKey(match));
      }
    }
    return keysBySource;
  }

  /**
   * Rereads the matches that contain this key. Only a plan with the unit `row` has a statement (`rowsSql`) that reads
   * the new result rows directly.
   */
  #reread(source: Source<Query>, key: string, updates: RowUpdates): void {
    if (source.rowsSql === undefined) this.#markAffectedGroups(source, key, updates);
    else this.#recomputeRows(source, source.rowsSql, key, updates);
  }

  /** Enters the groups into `updates`, to be recomputed later. With the unit `query`, any entry causes a full run. */
  #markAffectedGroups(source: Source<Query>, key: string, updates: RowUpdates): void {
    const oldMatches = new Set(source.matches.get(key));
    const newMatches = new Set(this.#readMatches(source, key));
    for (const match of [...oldMatches, ...newMatches]) updates.set(groupOf(match), NOT_IN_RESULT);
    this.#replaceMatches(oldMatches, newMatches);
  }

  /** Marks the key's old result rows as deleted, and then enters those that exist now. A row's key is its match. */
  #recomputeRows(source: Source<Query>, rowsSql: string, key: string, updates: RowUpdates): void {
    const oldMatches = new Set(source.matches.get(key));
    const newMatches = new Set(this.#readMatches(source, key));
    for (const match of oldMatches) updates.set(match, NOT_IN_RESULT);
    for (const row of this.#reader.read(rowsSql, key)) {
      const match = matchText(this.#plan, row, this.#columnCount);
      newMatches.add(match);
      updates.set(match, this.#formatCells(row));
    }
    this.#replaceMatches(oldMatches, newMatches);
  }

  /** Remembers the new matches instead of the old ones. It uses up `oldMatches`. */
  #replaceMatches(oldMatches: Set<string>, newMatches: ReadonlySet<string>): void {
    for (const match of newMatches) {
      const wasRemembered = oldMatches.delete(match);
      if (!wasRemembered) this.#matches.add(match);
    }
    for (const vanishedMatch of oldMatches) this.#matches.remove(vanishedMatch);
  }

  /** Fills in the cells of the affected groups that still have a result row. */
  #recomputeGroups(
    groupStatements: NonNullable<KeyedPlan["group"]>,
    updates: RowUpdates,
  ): RowUpdates | "needs-whole-run" {
    // First update each group's matches. If a row has moved between groups, `#syncGroupMatches` adds the other group
    // to `updates`, and this loop then visits it too.
    for (const group of updates.keys()) {
      // A group whose values contain invalid UTF-8 cannot be looked up in SQLite again.
      if (isGarbled(group)) return "needs-whole-run";
      this.#syncGroupMatches(group, this.#readMatches(groupStatements, group), updates);
    }
    for (const group of updates.keys()) {
      for (const row of this.#reader.read(groupStatements.rowsSql, group)) updates.set(group, this.#formatCells(row));
    }
    return updates;
  }

  /**
   * Makes a group's remembered matches equal those in the database, which can be ahead of the reported keys. Suppose
   * that a group's `count(*)` is about to include task 9, whose insert has not been reported yet. If task 9 is deleted
   * before that report arrives, only a remembered match can tell which group has to be counted again.
   */
  #syncGroupMatches(group: string, matchesInDatabase: readonly string[], updates: RowUpdates): void {
    const differing = symmetricDifference(this.#matches.inGroup(group), matchesInDatabase);
    const keys = new Set([...differing].map(firstSourceKey));
    for (const key of keys) this.#reread(must(this.#matches.sources[0], "a source"), key, updates);
  }

  #readMatches({ matchesSql }: Pick<KeyedSource, "matchesSql">, key: string): string[] {
    if (matchesSql === undefined) return []; // This plan reads its matches together with the result rows.
    return this.#reader.read(matchesSql, key).map((row) => matchText(this.#plan, row, 0));
  }

  #formatCells(row: readonly SqlValue[]): string {
    return this.#cellsText(row.slice(0, this.#columnCount));
  }
}

/** Returns the items that are on only one of the two sides. */
function symmetricDifference(left: Iterable<string>, right: Iterable<string>): Set<string> {
  const differing = new Set(left);
  for (const item of right) {
    const isOnBothSides = differing.delete(item);
    if (!isOnBothSides) differing.add(item);
  }
  return differing;
}

function firstSourceKey(match: string): string {
  return keysOf(match)[0] ?? "";
}
