/**
 * Remembers the _matches_ of one live query (a SQL subscription). A match is one combination of table rows that the
 * query joins, such as task 7 on host 2 in `tasks JOIN hosts`. Once host 2 is deleted, only this set still shows which
 * tasks were joined with that host. A match is stored as a string of the rows' primary keys and any GROUP BY values.
 *
 * The set also registers each matched row in the `QueryIndex`, which routes changes of that row to this query.
 */
import type { KeyedPlan, KeyedSource } from "../plan/keyed-plan.ts";
import { groupOf, keysOf } from "../plan/match.ts";
import { MultiMap } from "./multi-map.ts";
import type { QueryIndex, TableUse } from "./query-index.ts";

/** A table in the query's FROM clause. `matches` maps a row's key to the matches that contain the row. */
export type Source<Query> = KeyedSource & TableUse<Query> & { readonly matches: MultiMap<string> };

export class MatchSet<Query> {
  /** A match has one key for each source, in this order. */
  readonly sources: readonly Source<Query>[];
  readonly #index: QueryIndex<Query>;
  readonly #hasGroups: boolean;
  /** The matches of each group, keyed by the group's GROUP BY values. */
  readonly #byGroup = new MultiMap<string>();
  #size = 0;

  constructor(plan: KeyedPlan, index: QueryIndex<Query>, query: Query) {
    this.#index = index;
    this.#hasGroups = plan.unit === "group";
    this.sources = plan.sources.map((source) => ({ ...source, query, matches: new MultiMap() }));
    for (const source of this.sources) index.add(source);
  }

  get size(): number {
    return this.#size;
  }

  inGroup(group: string): string[] {
    return this.#byGroup.get(group);
  }

  add(match: string): void {
    const keys = keysOf(match);
    this.#size++;
    if (this.#hasGroups) this.#byGroup.add(groupOf(match), match);
    for (const [i, source] of this.sources.entries()) {
      const key = keys[i] ?? "";
      source.matches.add(key, match);
      this.#index.watchRow(source, key);
    }
  }

  remove(match: string): void {
    const keys = keysOf(match);
    this.#size--;
    this.#byGroup.delete(groupOf(match), match);
    for (const [i, source] of this.sources.entries()) {
      const key = keys[i] ?? "";
      source.matches.delete(key, match);
      if (!source.matches.has(key)) this.#index.unwatchRow(source, key);
    }
  }

  /** Takes the query out of the index. */
  close(): void {
    for (const source of this.sources) this.#index.remove(source, source.matches.keys());
  }
}
