/**
 * Builds the SQL statements that update a live query (a SQL subscription) _by key_: when a row changes, they reread
 * only the part of the result that depends on that row. `Increments` runs them.
 *
 * A _source_ is a table in the FROM clause. A _match_ is one combination of source rows that the FROM clause yields,
 * written as their primary keys. A changed row affects the matches that contained its key before, and those that
 * contain it now. The statements are therefore the user's query with the key columns added, and with a condition on one
 * key:
 *
 *   SELECT t.id, h.name FROM tasks t JOIN hosts h ON h.id = t.host          the user's query
 *   SELECT t.id, h.name, "t"."id", "h"."id" FROM …                          every row, with its match
 *   SELECT t.id, h.name, "t"."id", "h"."id" FROM … WHERE "h"."id" = @k0     the rows of one host
 */
import { conjunctsOf, isWord } from "@patina/database/threads";
import { type ConstantOf, type Equalities, equalitiesOf } from "./equalities.js";
import { groupTermsOf } from "./groups.js";
import { KeyedSql } from "./keyed-sql.js";
import type { SelectParts, Tokens } from "./select-parts.js";

/**
 * The statements come in pairs: `rowsSql` reads result rows, and `matchesSql` reads the matches behind them. There is a
 * pair for the whole query, one for a changed row of each source, and one for a single group.
 */
export interface KeyedPlan {
  /**
   * What is recomputed when a match changes:
   * - `row`: its result row, with the `rowsSql` of the changed source. The query above is of this kind.
   * - `group`: its group, with `group.rowsSql`, as for `SELECT host, count(*) FROM tasks GROUP BY host`.
   * - `query`: everything, as for a query with a LIMIT. The matches then only serve to ignore irrelevant changes.
   */
  readonly unit: "row" | "group" | "query";
  readonly sources: readonly KeyedSource[];
  /** Selects the full result. Each row is followed by its match, or by its group's GROUP BY values. */
  readonly rowsSql: string;
  /** Selects all matches, each with its GROUP BY values. Undefined if `rowsSql` already returns exactly the matches. */
  readonly matchesSql: string | undefined;
  /** Selects the result row and the matches of the one group whose GROUP BY values are in `@k0`, `@k1`, … */
  readonly group: { readonly rowsSql: string; readonly matchesSql: string | undefined } | undefined;
}

export interface KeyedSource {
  readonly table: string;
  /** The names of the table's primary key columns. */
  readonly key: readonly string[];
  /** Whether the table is on the right side of a LEFT JOIN. */
  readonly isOptional: boolean;
  /** Conditions such as `app = 'shop'`, by which changes of irrelevant rows are skipped. */
  readonly equalities: Equalities | undefined;
  /** Selects the result rows for one key of this table (`@k0`, `@k1`, …). Only the unit `row` has this statement. */
  readonly rowsSql: string | undefined;
  /** Selects the matches that contain that key. It exists whenever the plan's `matchesSql` does. */
  readonly matchesSql: string | undefined;
}

export interface PlanContext {
  /** The whole query. */
  readonly sql: string;
  readonly aggregates: readonly string[];
  /** Whether clients receive each row's position in the sort order, which depends on all other rows. */
  readonly isRanked: boolean;
  readonly textOf: (tokens: Tokens) => string;
  readonly constantOf: ConstantOf;
  readonly compiles: (sql: string) => boolean;
}

/** Returns the statements for updates by key, or undefined if they would save no work or cannot be built. */
export function keyedPlanOf(query: SelectParts, context: PlanContext): KeyedPlan | undefined {
  const { unit, groupBy } = chooseUnit(query, context);
  const hasLeftJoin = query.sources.some(({ isOptional }) => isOptional);
  // A match is tracked only if it passes `matchFilters`, which is normally the whole WHERE clause.
  const wholeWhere = query.WHERE.length === 0 ? [] : [query.WHERE];
  const matchFilters = hasLeftJoin ? filtersBeforeLeftJoins(query, context) : wholeWhere;
  if (matchFilters === undefined) return undefined;
  // Without a filter, every change would cause a full run anyway, so tracking the matches would save nothing.
  if (unit === "query" && matchFilters.length === 0) return undefined;

  const builder = new KeyedSql(query, groupBy, context.textOf);
  // Matches need statements of their own only if the result rows do not show them all, as with GROUP BY or LIMIT.
  const isEachMatchAResultRow = unit === "row" && !hasLeftJoin;
  const selectMatches = (conditions: readonly string[]): string | undefined =>
    isEachMatchAResultRow ? undefined : builder.selectMatches(matchFilters, conditions);

  // The statements for the full result.
  const rowsSql = unit === "query" ? context.sql : builder.selectAllRows(unit);
  const matchesSql = selectMatches([]);

  // The statements for one changed row of each table.
  const sources = query.sources.map((source): KeyedSource => {
    const conditions = builder.keyConditions(source);
    return {
      table: source.table.name,
      key: source.table.key,
      isOptional: source.isOptional,
      equalities: equalitiesOf(source, matchFilters.flatMap(conjunctsOf), query.sources, context.constantOf),
      rowsSql: unit === "row" ? builder.selectRows(unit, conditions) : undefined,
      matchesSql: selectMatches(conditions),
    };
  });

  // The statements for one group.
  let group: KeyedPlan["group"];
  if (unit === "group") {
    const conditions = builder.groupConditions();
    group = { rowsSql: builder.selectRows(unit, conditions), matchesSql: selectMatches(conditions) };
  }

  // The new statements may not compile, because a clause can refer to the alias of a result column that they omit.
  const allCompile = [rowsSql, matchesSql, group?.rowsSql].every((sql) => sql === undefined || context.compiles(sql));
  return allCompile ? { unit, sources, rowsSql, matchesSql, group } : undefined;
}

/** Chooses the smallest part of the result that can be recomputed alone. */
function chooseUnit(query: SelectParts, context: PlanContext): { unit: KeyedPlan["unit"]; groupBy: string[] } {
  const hasWindow = [...query.SELECT, ...query.ORDER].some((token) => isWord(token, "OVER"));
  const needsAllRows = hasWindow || context.isRanked || query.LIMIT.length > 0 || isWord(query.SELECT[0], "DISTINCT");
  if (needsAllRows) return { unit: "query", groupBy: [] };
  const hasGroups = [context.aggregates, query.GROUP, query.HAVING].some(({ length }) => length > 0);
  if (!hasGroups) return { unit: "row", groupBy: [] };
  const groupBy = groupTermsOf(query, context.aggregates)?.map((term) => `(${context.textOf(term)})`);
  return groupBy === undefined ? { unit: "query", groupBy: [] } : { unit: "group", groupBy };
}

/**
 * Returns the WHERE conditions that use no table on the right side of a LEFT JOIN. Only these may filter the matches.
 * For example, under `WHERE h.id IS NULL`, a task enters the result when its host is deleted, so the match of that task
 * and host must be known although it was never in the result.
 */
function filtersBeforeLeftJoins(query: SelectParts, { textOf, compiles }: PlanContext): Tokens[] | undefined {
  // A condition qualifies if it compiles against the part of the FROM clause that precedes the first LEFT JOIN.
  const lastInnerSource = query.sources.findLast(({ isOptional }) => !isOptional);
  const inner = `SELECT 1 FROM ${textOf(lastInnerSource?.fromSoFar ?? [])}`;
  if (!compiles(inner)) return undefined;
  return conjunctsOf(query.WHERE).filter((tokens) => compiles(`${inner} WHERE ${textOf(tokens)}`));
}
