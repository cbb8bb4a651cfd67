/**
 * A live query (a SQL subscription) remembers which rows it has joined, to find the results that a change affects. In
 * `tasks JOIN hosts`, the two tables are the _sources_, and "task 7 with host 2" is a _match_, stored as a string of
 * both keys. This class updates the matches after a write: `keysToReread` picks the rows, and
 * `refreshAndListGroups` rereads each row.
 */
import type { TableKeys } from "../changed-keys.ts";
import type { KeyedPlan, KeyedSource } from "../plan/keyed-plan.ts";
import { groupOf, keysOf, matchText } from "../plan/match.ts";
import { keyText } from "../value-text.ts";
import type { KeyReader } from "./key-reader.ts";
import type { MatchSet, Source } from "./match-set.ts";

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
    // This is the set that `keysBySource` holds for the first table in FROM, so adding to it changes the returned map.
    const [firstTableKeysToReread] = keysBySource.values();
    for (const [source, thisTableKeysToReread] of keysBySource) {
      const changedKeys = changes.flatMap(({ table, keys }) => (table === source.table ? keys.map(keyText) : []));
      const isLeftJoined = source.isOptional;
      if (!isLeftJoined) {
        for (const key of changedKeys) thisTableKeysToReread.add(key);
        continue;
      }
      // In `tasks LEFT JOIN hosts`, deleting host 2 creates the match "task 7 with no host". Rereading host 2 would not
      // find that match, but rereading task 7 does. So reread every task that was or is joined with the changed host.
      for (const key of changedKeys) {
        const oldAndNewMatches = [...source.matches.get(key), ...this.read(source, key)];
        for (const match of oldAndNewMatches) firstTableKeysToReread?.add(firstSourceKey(match));
      }
    }
    return keysBySource;
  }

  /**
   * Rereads and remembers the matches of one row. Returns the GROUP BY group of each old and each new match, so that
   * the caller can recompute those groups.
   */
  refreshAndListGroups(source: Source<Query>, key: string): string[] {
    const oldMatches = new Set(source.matches.get(key));
    const newMatches = new Set(this.read(source, key));
    const groups = [...oldMatches, ...newMatches].map(groupOf);
    this.replace(oldMatches, newMatches);
    return groups;
  }

  /** Reads the current matches of one row or one group from the database. Returns nothing for a plain query. */
  read({ matchesSql }: Pick<KeyedSource, "matchesSql">, key: string): string[] {
    // A plain query, with no LEFT JOIN, GROUP BY or LIMIT, needs no `matchesSql`: its result rows show all its matches.
    if (matchesSql === undefined) return [];
    // Each returned row holds one match's keys, starting at column 0.
    return this.#reader.read(matchesSql, key).map((row) => matchText(this.#plan, row, 0));
  }

  /** Remembers the new matches instead of the old ones. This modifies the set `oldMatches`. */
  replace(oldMatches: Set<string>, newMatches: ReadonlySet<string>): void {
    for (const match of newMatches) {
      const wasRemembered = oldMatches.delete(match);
      if (!wasRemembered) this.remembered.add(match);
    }
    // The loop has crossed off every old match that still exists, so the rest have vanished.
    for (const vanishedMatch of oldMatches) this.remembered.remove(vanishedMatch);
  }
}

export function firstSourceKey(match: string): string {
  return keysOf(match)[0] ?? "";
}
