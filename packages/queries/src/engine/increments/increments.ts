/**
 * Updates the result of one live query (a SQL subscription) incrementally: given the keys of changed rows, it rereads
 * only the affected result rows, with the statements from `keyed-plan.ts`. A _source_ is a table in the query's FROM
 * clause, and a _match_ is one combination of source rows that the query joins, written as their keys. The class
 * remembers all matches, so that it knows which result rows a changed row used to contribute to. Rows are read in their
 * current state, so a key that is reported late or twice does no harm.
 */
import { must, sizeOfValue, type SqlValue } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import type { TableKeys } from "../changed-keys.js";
import { tooLarge } from "../limits.js";
import type { KeyedPlan, KeyedSource } from "../plan/keyed-plan.js";
import { groupOf, isGarbled, keysOf, matchText } from "../plan/match.js";
import type { Plan } from "../plan/plan.js";
import { keyText, keyValues } from "../value-text.js";
import { MultiMap } from "./multi-map.js";
import type { QueryIndex, TableUse } from "./query-index.js";

/** Maps the key of a result row to its new cells, or to undefined if the row is not in the result. */
export type RowUpdates = Map<string, string | undefined>;

export interface IncrementsParts<Query> {
  readonly db: Database;
  readonly index: QueryIndex<Query>;
  readonly query: Query;
  readonly plan: Plan;
  readonly cellsText: (cells: readonly SqlValue[]) => string;
  /** Called before each statement. Throws when the query's time is up. */
  readonly onStep: () => void;
}

/**
 * The most that one update may read, for example when a changed row joins with many others. Beyond this, the query runs
 * in full in a child process.
 */
const READ_BYTES_MAX = 16 << 20;

/** A source, with the current matches indexed by the key of its row. */
type Source<Query> = KeyedSource & TableUse<Query> & { readonly matches: MultiMap<string> };

export class Increments<Query> {
  readonly #parts: IncrementsParts<Query>;
  readonly #keyed: KeyedPlan;
  readonly #sources: readonly Source<Query>[];
  /** The matches of each group, keyed by the group's GROUP BY values. */
  readonly #byGroup = new MultiMap<string>();
  readonly #statements = new Map<string, PreparedStatement>();
  /** The bound parameters. The key parameters (`k0`, `k1`, …) are overwritten for each statement. */
  readonly #bound: Record<string, SqlValue>;
  #size = 0;
  #readBytes = 0;

  constructor(parts: IncrementsParts<Query>) {
    this.#parts = parts;
    this.#keyed = must(parts.plan.keyed, "a keyed plan");
    this.#bound = { ...parts.plan.bound };
    this.#sources = this.#keyed.sources.map((it) => ({ ...it, query: parts.query, matches: new MultiMap() }));
    for (const source of this.#sources) parts.index.add(source);
  }

  /** The number of matches. */
  get size(): number {
    return this.#size;
  }

  /** Remembers a match. A match has one key for each source, in the order of `#sources`. */
  add(match: string): void {
    const keys = keysOf(match);
    this.#size++;
    if (this.#keyed.unit === "group") this.#byGroup.add(groupOf(match), match);
    for (const [i, source] of this.#sources.entries()) {
      source.matches.add(keys[i] ?? "", match);
      this.#parts.index.hold(source, keys[i] ?? "");
    }
  }

  close(): void {
    for (const source of this.#sources) this.#parts.index.remove(source, source.matches.keys());
  }

  /**
   * Returns the result rows that these keys have changed, or undefined if the query must run in full. After it has
   * returned undefined or thrown, this object must not be used again.
   */
  update(changes: readonly TableKeys[]): RowUpdates | undefined {
    const { unit, group } = this.#keyed;
    const updates: RowUpdates = new Map();
    this.#readBytes = 0;
    for (const [source, keys] of this.#keysToRead(changes)) {
      for (const key of keys) this.#readAgain(source, key, updates);
      // The unit `query` means that no part of the result can be recomputed alone, so any relevant change needs a full
      // run.
      if (unit === "query" && updates.size > 0) return undefined;
    }
    if (group === undefined) return updates;
    // In a query with groups, `updates` is keyed by the GROUP BY values (`terms`) of the groups to recompute.
    for (const terms of updates.keys()) {
      // A group whose values contain invalid UTF-8 cannot be looked up in SQLite again.
      if (isGarbled(terms)) return undefined;
      this.#syncGroupMatches(terms, this.#readMatches(group, terms), updates);
    }
    for (const terms of updates.keys()) {
      for (const row of this.#read(group.rowsSql, terms)) updates.set(terms, this.#cellsOf(row));
    }
    return updates;
  }

  /**
   * Makes a group's remembered matches equal those in the database. The group is about to be computed from the current
   * rows, including any whose key has not been reported yet. If such a row were not remembered, and were deleted before
   * its report, nothing would show that this group has to be recomputed.
   */
  #syncGroupMatches(group: string, matchesInDatabase: readonly string[], updates: RowUpdates): void {
    // Find the matches that are only remembered or only in the database, and reread their rows of the first source.
    const differing = new Set(this.#byGroup.get(group));
    for (const match of matchesInDatabase) if (!differing.delete(match)) differing.add(match);
    const keys = new Set([...differing].map((match) => keysOf(match)[0] ?? ""));
    for (const key of keys) this.#readAgain(must(this.#sources[0], "a source"), key, updates);
  }

  /**
   * Returns the keys to reread for each source. A row on the right side of a LEFT JOIN (an optional source) decides
   * whether the rows that it joins with get NULLs, so those partner rows of the first source are reread instead.
   */
  #keysToRead(changes: readonly TableKeys[]): Map<Source<Query>, Set<string>> {
    const toRead = new Map(this.#sources.map((source) => [source, new Set<string>()]));
    const [firstSourceKeys] = toRead.values();
    for (const [source, sourceKeys] of toRead) {
      for (const key of changes.flatMap(({ table, keys }) => (table === source.table ? keys.map(keyText) : []))) {
        const matches = source.isOptional ? [...source.matches.get(key), ...this.#readMatches(source, key)] : [];
        for (const match of matches) firstSourceKeys?.add(keysOf(match)[0] ?? "");
        if (!source.isOptional) sourceKeys.add(key);
      }
    }
    return toRead;
  }

  /**
   * Rereads the matches that contain this key, and puts their result rows into `updates`. Groups are only entered
   * there, and are recomputed by the caller.
   */
  #readAgain(source: Source<Query>, key: string, updates: RowUpdates): void {
    const oldMatches = new Set(source.matches.get(key));
    const newMatches = new Set(this.#readMatches(source, key));
    // A source has `rowsSql` only if each match is its own result row. The old rows are then marked as deleted, and
    // those that still exist are overwritten with their cells.
    if (source.rowsSql === undefined) {
      for (const match of [...oldMatches, ...newMatches]) updates.set(groupOf(match), undefined);
    } else {
      for (const match of oldMatches) updates.set(match, undefined);
      for (const row of this.#read(source.rowsSql, key)) {
        const match = matchText(this.#keyed, row, this.#parts.plan.columns.length);
        newMatches.add(match);
        updates.set(match, this.#cellsOf(row));
      }
    }
    // After this loop, `oldMatches` holds only the matches that no longer exist.
    for (const match of newMatches) if (!oldMatches.delete(match)) this.add(match);
    for (const match of oldMatches) this.#remove(match);
  }

  #remove(match: string): void {
    const keys = keysOf(match);
    this.#size--;
    this.#byGroup.delete(groupOf(match), match);
    for (const [i, source] of this.#sources.entries()) {
      const key = keys[i] ?? "";
      source.matches.delete(key, match);
      if (!source.matches.has(key)) this.#parts.index.release(source, key);
    }
  }

  /** Reads the matches for a key. Without `matchesSql` it returns none, because they are read with the result rows. */
  #readMatches({ matchesSql }: Pick<KeyedSource, "matchesSql">, key: string): string[] {
    return matchesSql === undefined ? [] : this.#read(matchesSql, key).map((row) => matchText(this.#keyed, row, 0));
  }

  #read(sql: string, key: string): SqlValue[][] {
    this.#parts.onStep();
    let statement = this.#statements.get(sql);
    if (statement === undefined)
      this.#statements.set(sql, (statement = this.#parts.db.prepare(sql).raw().safeIntegers()));
    for (const [i, value] of keyValues(key).entries()) this.#bound[`k${i}`] = value;
    const rows: SqlValue[][] = [];
    for (const row of statement.iterate(this.#bound) as IterableIterator<SqlValue[]>) {
      for (const cell of row) this.#readBytes += sizeOfValue(cell);
      if (this.#readBytes > READ_BYTES_MAX) throw tooLarge(READ_BYTES_MAX, "bytes");
      rows.push(row);
    }
    return rows;
  }

  #cellsOf(row: readonly SqlValue[]): string {
    return this.#parts.cellsText(row.slice(0, this.#parts.plan.columns.length));
  }
}
