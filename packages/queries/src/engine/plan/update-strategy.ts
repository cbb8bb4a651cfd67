/**
 * Analyses a live query (a SQL subscription) to decide how its result can be updated when a table row changes. The
 * engine tracks the query's _matches_: the combinations of rows that its FROM clause yields, such as task 7 on host 2.
 */
import { conjunctsOf, isWord } from "@patina/database/threads";
import type { ConstantOf } from "./equalities.ts";
import { groupTermsOf } from "./groups.ts";
import type { SelectParts, Tokens } from "./select-parts.ts";

/** What is recomputed when a match changes: its result row, its GROUP BY group, or the whole query. */
export type Unit = "row" | "group" | "query";

interface UpdateStrategy {
  readonly unit: Unit;
  /** The GROUP BY expressions, as SQL. */
  readonly groupBy: readonly string[];
  /** A match is tracked only if it passes these conditions, which are normally the whole WHERE clause. */
  readonly matchFilters: readonly Tokens[];
  readonly isEachMatchAResultRow: boolean;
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

/** Returns how to update the result, or undefined if the query has to run in full after every change. */
export function chooseStrategy(query: SelectParts, context: PlanContext): UpdateStrategy | undefined {
  const { unit, groupBy } = chooseUnit(query, context);
  const hasLeftJoin = query.sources.some(({ isOptional }) => isOptional);
  const wholeWhere = query.WHERE.length === 0 ? [] : [query.WHERE];
  const matchFilters = hasLeftJoin ? filtersBeforeLeftJoins(query, context) : wholeWhere;
  if (matchFilters === undefined) return undefined;
  // With the unit `query`, matches serve only to skip the changes of rows that fail the filters. Without a filter, no
  // change could be skipped, so tracking matches would save nothing.
  if (unit === "query" && matchFilters.length === 0) return undefined;
  return { unit, groupBy, matchFilters, isEachMatchAResultRow: unit === "row" && !hasLeftJoin };
}

/** Chooses the smallest part of the result that can be recomputed alone. */
function chooseUnit(query: SelectParts, context: PlanContext): { unit: Unit; groupBy: string[] } {
  const hasWindow = [...query.SELECT, ...query.ORDER].some((token) => isWord(token, "OVER"));
  const needsAllRows = hasWindow || context.isRanked || query.LIMIT.length > 0 || isWord(query.SELECT[0], "DISTINCT");
  if (needsAllRows) return { unit: "query", groupBy: [] };
  const hasGroups = [context.aggregates, query.GROUP, query.HAVING].some(({ length }) => length > 0);
  if (!hasGroups) return { unit: "row", groupBy: [] };
  const groupBy = groupTermsOf(query, context.aggregates)?.map((term) => `(${context.textOf(term)})`);
  return groupBy === undefined ? { unit: "query", groupBy: [] } : { unit: "group", groupBy };
}

/**
 * Returns the WHERE conditions that use no left-joined table, or undefined if they cannot be determined. Only these
 * conditions may filter the matches.
 *
 * In `tasks LEFT JOIN hosts … WHERE hosts.id IS NULL`, task 7 on host 2 fails the condition. Deleting host 2 brings
 * task 7 into the result. The engine can find task 7 only if it has tracked that match despite the condition.
 */
function filtersBeforeLeftJoins(query: SelectParts, { textOf, compiles }: PlanContext): Tokens[] | undefined {
  // Cut the FROM clause down to `FROM tasks`, and keep the conditions that still compile. Only queries whose
  // left-joined (optional) tables all come last get here, so the cut is right after the last other table.
  const lastInnerSource = query.sources.findLast(({ isOptional }) => !isOptional);
  const inner = `SELECT 1 FROM ${textOf(lastInnerSource?.fromSoFar ?? [])}`;
  if (!compiles(inner)) return undefined;
  return conjunctsOf(query.WHERE).filter((tokens) => compiles(`${inner} WHERE ${textOf(tokens)}`));
}
