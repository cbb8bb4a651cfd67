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
import { conjunctsOf, isWord, quoteName } from "@patina/database/threads";
import { TICK } from "../sql-functions.js";
import { type ConstantOf, type Equalities, equalitiesOf } from "./equalities.js";
import { groupTermsOf } from "./groups.js";
import { type SelectParts, type Source, type Tokens } from "./select-parts.js";

export interface KeyedSource {
  readonly table: string;
  /** The names of the table's primary key columns. */
  readonly key: readonly string[];
  /** Whether the table is on the right side of a LEFT JOIN. */
  readonly isOptional: boolean;
  readonly equalities: Equalities | undefined;
  /**
   * Like `rowsSql` and `matchesSql` of the plan, but limited to the row of this source whose key is in `@k0`, `@k1`, …
   */
  readonly rowsSql: string | undefined;
  readonly matchesSql: string | undefined;
}

export interface KeyedPlan {
  /**
   * What is recomputed when a match changes: one result row, one group, or the full query. In the last case, the
   * matches only serve to ignore irrelevant changes.
   */
  readonly unit: "row" | "group" | "query";
  readonly sources: readonly KeyedSource[];
  /** Selects the full result. Each row is followed by its match, or by its group's GROUP BY values (_terms_). */
  readonly rowsSql: string;
  /**
   * Selects all matches, each followed by its group's terms. Undefined if `rowsSql` already returns exactly the
   * matches.
   */
  readonly matchesSql: string | undefined;
  /** Selects the result row and the matches of the one group whose terms are in `@k0`, `@k1`, … */
  readonly group: { readonly rowsSql: string; readonly matchesSql: string | undefined } | undefined;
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
export function keyedPlanOf(parts: SelectParts, context: PlanContext): KeyedPlan | undefined {
  const { textOf, compiles, constantOf } = context;
  const { unit, terms } = unitOf(parts, context);
  const where = parts.WHERE.length === 0 ? [] : [parts.WHERE];
  const hasOptional = parts.sources.some(({ isOptional }) => isOptional);
  // `where` restricts the result rows, and `filters` restricts the matches. They differ only with a LEFT JOIN.
  const filters = hasOptional ? filtersBeforeLeftJoins(parts, context) : where;
  if (filters === undefined) return undefined;

  const clause = (words: string, tokens: Tokens): string => (tokens.length === 0 ? "" : ` ${words} ${textOf(tokens)}`);
  const select = (
    list: readonly string[],
    userConditions: readonly Tokens[],
    extraConditions: readonly string[],
  ): string => {
    const conditions = [...userConditions.map((tokens) => `(${textOf(tokens)})`), ...extraConditions];
    return `SELECT ${list.join(", ")} FROM ${textOf(parts.FROM)}${conditions.length === 0 ? "" : ` WHERE ${conditions.join(" AND ")}`}`;
  };
  const keys = parts.sources.flatMap(keyColumnsOf);
  const selectRows = (...extraConditions: string[]): string =>
    select([textOf(parts.SELECT), ...(unit === "row" ? keys : terms)], where, extraConditions) +
    clause("GROUP BY", parts.GROUP) +
    clause("HAVING", parts.HAVING);
  const selectMatches = (...extraConditions: string[]): string | undefined =>
    unit === "row" && !hasOptional ? undefined : select([...keys, ...terms], filters, extraConditions);
  // A join or a group can visit many rows. These conditions are always true, but throw once the update's time is up.
  const deadlineChecks = parts.sources.map((source) => `${TICK}(${keyColumnsOf(source).join(", ")})`);

  const sources = parts.sources.map((source): KeyedSource => {
    const keyConditions = [
      ...keyColumnsOf(source).map((it, i) => `${it} = @k${i}`),
      // With a single source, the key selects at most one row, which needs no deadline.
      ...(deadlineChecks.length > 1 ? deadlineChecks : []),
    ];
    return {
      table: source.table.name,
      key: source.table.key,
      isOptional: source.isOptional,
      equalities: equalitiesOf(source, filters.flatMap(conjunctsOf), parts.sources, constantOf),
      rowsSql: unit === "row" ? selectRows(...keyConditions) : undefined,
      matchesSql: selectMatches(...keyConditions),
    };
  });
  // Without a filter, every change would cause a full run anyway, so tracking the matches would save nothing.
  if (unit === "query" && filters.length === 0) return undefined;
  const rowsSql = unit === "query" ? context.sql : selectRows() + clause("ORDER BY", parts.ORDER);
  const groupConditions = [...terms.map((term, i) => `${term} IS @k${i}`), ...deadlineChecks];
  const group =
    unit === "group"
      ? { rowsSql: selectRows(...groupConditions), matchesSql: selectMatches(...groupConditions) }
      : undefined;
  const plan = { unit, sources, rowsSql, matchesSql: selectMatches(), group };
  // The new statements may not compile, because a clause can refer to the alias of a result column that they omit.
  return [rowsSql, plan.matchesSql, group?.rowsSql].every((sql) => sql === undefined || compiles(sql))
    ? plan
    : undefined;
}

/** Chooses the smallest part of the result that can be recomputed alone. `terms` are the GROUP BY expressions. */
function unitOf(parts: SelectParts, context: PlanContext): { unit: KeyedPlan["unit"]; terms: string[] } {
  const hasWindow = [...parts.SELECT, ...parts.ORDER].some((token) => isWord(token, "OVER"));
  const needsAllRows = hasWindow || context.isRanked || parts.LIMIT.length > 0 || isWord(parts.SELECT[0], "DISTINCT");
  if (needsAllRows) return { unit: "query", terms: [] };
  if (context.aggregates.length + parts.GROUP.length + parts.HAVING.length === 0) return { unit: "row", terms: [] };
  const terms = groupTermsOf(parts, context.aggregates)?.map((term) => `(${context.textOf(term)})`);
  return terms === undefined ? { unit: "query", terms: [] } : { unit: "group", terms };
}

/**
 * Returns the WHERE conditions that use no table on the right side of a LEFT JOIN. Only these may filter the matches.
 * For example, under `WHERE h.id IS NULL`, a task enters the result when its host is deleted, so the match of that task
 * and host must be known although it was never in the result.
 */
function filtersBeforeLeftJoins(parts: SelectParts, { textOf, compiles }: PlanContext): Tokens[] | undefined {
  // A condition qualifies if it compiles against the part of the FROM clause that precedes the first LEFT JOIN.
  const inner = `SELECT 1 FROM ${textOf(parts.sources.findLast(({ isOptional }) => !isOptional)?.fromSoFar ?? [])}`;
  if (!compiles(inner)) return undefined;
  return conjunctsOf(parts.WHERE).filter((tokens) => compiles(`${inner} WHERE ${textOf(tokens)}`));
}

function keyColumnsOf({ alias, table }: Source): string[] {
  return table.key.map((column) => `${quoteName(alias)}.${quoteName(column)}`);
}
