/**
 * Keeps the remembered _matches_ of a live query (a SQL subscription) in step with the database. A match is one
 * combination of rows that the query joins, written as their keys: in `tasks JOIN hosts`, task 7 on host 2 is a match.
 * A _source_ is a table in the FROM clause, and `source.matches` has the remembered matches of each of its rows.
 */
import type { TableKeys } from "../changed-keys.js";
import type { KeyedPlan, KeyedSource } from "../plan/keyed-plan.js";
import { groupOf, keysOf, matchText } from "../plan/match.js";
import { keyText } from "../value-text.js";
import type { KeyReader } from "./key-reader.js";
import type { MatchSet, Source } from "./match-set.js";

export class MatchTracker<Query> {
  readonly remembered: MatchSet<Query>;
  readonly #plan: KeyedPlan;
  readonly #reader: KeyReader;

  constructor(plan: KeyedPlan, remembered: MatchSet<Query>, reader: KeyReader) {
    this.remembered = remembered;
    this.#plan = plan;
    this.#reader = reader;
  }

  /** Returns, for each source, the keys of the rows whose matches may have changed. */
  keysToReread(changes: readonly TableKeys[]): Map<Source<Query>, Set<string>> {
    const keysBySource = new Map(this.remembered.sources.map((source) => [source, new Set<string>()]));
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
        const oldAndNewMatches = [...source.matches.get(key), ...this.read(source, key)];
        for (const match of oldAndNewMatches) firstSourceKeys?.add(firstSourceKey(match));
      }
    }
    return keysBySource;
  }

  /** Updates the matches of one row. Returns the GROUP BY groups of its old and new matches. */
  refresh(source: Source<Query>, key: string): string[] {
    const oldMatches = new Set(source.matches.get(key));
    const newMatches = new Set(this.read(source, key));
    const groups = [...oldMatches, ...newMatches].map(groupOf);
    this.replace(oldMatches, newMatches);
    return groups;
  }

  /** Reads the current matches of one row, or of one group, from the database. */
  read({ matchesSql }: Pick<KeyedSource, "matchesSql">, key: string): string[] {
    if (matchesSql === undefined) return []; // This plan reads its matches together with the result rows.
    return this.#reader.read(matchesSql, key).map((row) => matchText(this.#plan, row, 0));
  }

  /** Remembers the new matches instead of the old ones. It uses up `oldMatches`. */
  replace(oldMatches: Set<string>, newMatches: ReadonlySet<string>): void {
    for (const match of newMatches) {
      const wasRemembered = oldMatches.delete(match);
      if (!wasRemembered) this.remembered.add(match);
    }
    for (const vanishedMatch of oldMatches) this.remembered.remove(vanishedMatch);
  }
}

export function firstSourceKey(match: string): string {
  return keysOf(match)[0] ?? "";
}
