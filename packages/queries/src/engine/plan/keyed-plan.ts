/**
 * Builds the SQL statements that update a live query (a SQL subscription) _by key_: when host 2 changes, they reread
 * only the part of the result that depends on host 2. To know which part that is, the query remembers its _matches_,
 * the primary keys of the rows that it has joined, such as (task 7, host 2).
 *
 *   SELECT t.id, h.name FROM tasks t JOIN hosts h ON h.id = t.host          the user's query
 *   SELECT t.id, h.name, "t"."id", "h"."id" FROM …                          every row, with its match
 *   SELECT t.id, h.name, "t"."id", "h"."id" FROM … WHERE "h"."id" = @k0     the rows of one host
 *
 * Each generated statement above is a `rowsSql`. In some queries, such as those with a LEFT JOIN, GROUP BY or LIMIT,
 * the result rows do not show every match. Only those queries also get a `matchesSql`, which reads just the matches.
 */
import { conjunctsOf } from "@patina/database/threads";
import { type Equalities, equalitiesOf } from "./equalities.ts";
import { KeyedSql } from "./keyed-sql.ts";
import type { SelectParts } from "./select-parts.ts";
import { chooseStrategy, type PlanContext, type Unit } from "./update-strategy.ts";

/** The statements for the whole result, for one row of each table (`sources`), and for one GROUP BY group. */
export interface KeyedPlan {
  /**
   * How much is recomputed when a changed row affects some matches:
   * - `row`: only the result rows of those matches, as in the query above.
   * - `group`: their groups, in a query with GROUP BY.
   * - `query`: the whole result, as in a query with LIMIT.
   */
  readonly unit: Unit;
  /** Reads all result rows. The unit `row` appends each row's match, and `group` appends its GROUP BY values. */
  readonly rowsSql: string;
  /** Reads all matches, each with its GROUP BY values. */
  readonly matchesSql: string | undefined;
  readonly sources: readonly KeyedSource[];
  /** Defined only for the unit `group`. */
  readonly group: GroupStatements | undefined;
}

/** The statements for the one group whose GROUP BY values are in `@k0`, `@k1`, … */
export interface GroupStatements {
  readonly rowsSql: string;
  readonly matchesSql: string | undefined;
}

/** A table in FROM, with the statements for one changed row. The row's key is passed in `@k0`, `@k1`, … */
export interface KeyedSource {
  readonly table: string;
  /** The names of the table's primary key columns. */
  readonly key: readonly string[];
  /** Whether the table is on the right side of a LEFT JOIN. */
  readonly isOptional: boolean;
  /** Conditions such as `app = 'shop'`, by which changes of irrelevant rows are skipped. */
  readonly equalities: Equalities | undefined;
  /** Reads the result rows that depend on the changed row. Defined only for the unit `row`. */
  readonly rowsSql: string | undefined;
  /** Reads the matches that contain the changed row. */
  readonly matchesSql: string | undefined;
}

/** Returns the statements for updates by key, or undefined if they would save no work or cannot be built. */
export function keyedPlanOf(query: SelectParts, context: PlanContext): KeyedPlan | undefined {
  const strategy = chooseStrategy(query, context);
  if (strategy === undefined) return undefined;
  // `matchFilters` is the part of the user's WHERE clause that applies to matches.
  const { unit, groupBy, matchFilters, isEachMatchAResultRow } = strategy;

  const builder = new KeyedSql(query, groupBy, context.textOf);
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
  let group: GroupStatements | undefined;
  if (unit === "group") {
    const conditions = builder.groupConditions();
    group = { rowsSql: builder.selectRows(unit, conditions), matchesSql: selectMatches(conditions) };
  }

  // A generated statement may not compile. For example, WHERE can refer to the alias of a result column, but the
  // statement for matches does not select that column.
  const allCompile = [rowsSql, matchesSql, group?.rowsSql].every((sql) => sql === undefined || context.compiles(sql));
  return allCompile ? { unit, sources, rowsSql, matchesSql, group } : undefined;
}
