/**
 * Finishes the translation of a PostgreSQL aggregate or window function into SQLite's SQL. `calls.ts` supplies a
 * template such as `sum(#)`, and this file replaces `(#)` with the arguments and their DISTINCT, ORDER BY, FILTER and
 * OVER clauses. It also works around the cases in which SQLite would compute a different result.
 *
 * A `Typed` is a compiled expression: its SQLite SQL with its PostgreSQL type. `requireStable` rejects SQL that calls
 * `random()`, which is called volatile.
 */
import { quoteName } from "@patina/database/threads";
import type { Call } from "../syntax/tree.js";
import { compile, isSameName, type Scope } from "./scope.js";
import type { CompiledCall } from "./signature-calls.js";
import { orderSql, windowSql } from "./sort-keys.js";
import { coerce, condition, type Typed, typeOf } from "./typed.js";
import { isVolatile, requireStable } from "./volatile.js";

/**
 * When a row leaves a window frame, SQLite reverses its contribution to the aggregate. For these functions, that loses
 * digits or cuts text in the wrong place.
 */
const CANNOT_UNDO = /^(sum|avg|total|median|percentile\w*|string_agg|group_concat|array_agg|jsonb?_group_\w+)$/;
/** Matches a frame whose start moves, so that rows leave it: ` rows 2 preceding`, but not ` rows unbounded …`. */
const MOVING_START = /^ \w+ (?!(between )?unbounded)/;

export function compileAggregate(call: Call, args: readonly Typed[], compiled: CompiledCall, scope: Scope): Typed {
  const { aggregated: argumentSqls = [], ...template } = compiled;
  if (call.name === "string_agg" && call.isDistinct === true)
    return compileDistinctStringAgg(call, argumentSqls, scope);
  // SQLite re-evaluates the arguments of JSON aggregates for each frame, so they must not be random.
  if (call.over !== undefined && template.sql.includes("json_group_"))
    requireStable(argumentSqls.join(), `in ${call.name} with OVER`);
  // Integers and intervals add up without rounding, so SQLite can safely subtract the rows that leave a frame.
  const isExact = /^(sum|avg)$/.test(call.name) && args.every((arg) => ["int8", "interval"].includes(typeOf(arg)));
  const over = CANNOT_UNDO.test(call.name) && !isExact ? withRecomputedFrames(call.over, scope) : call.over;
  const sqlWithArguments = (sqls: readonly string[]): string =>
    template.sql.replace("(#)", () => argumentsAndClauses({ ...call, over }, sqls, scope));
  return { ...template, sql: sqlWithArguments(argumentSqls), ...looseAggregate(call, args, sqlWithArguments) };
}

/** SQLite allows DISTINCT only in aggregates with one argument, so collect the values in an array and join them. */
function compileDistinctStringAgg(call: Call, [value = "", separator]: readonly string[], scope: Scope): Typed {
  // Without an ORDER BY, sort by the value itself, as PostgreSQL does when it removes duplicates.
  const byValue = call.args.slice(0, 1).map((by) => ({ by, direction: "" }));
  const order = call.order?.length === 0 ? byValue : (call.order ?? []);
  requireStable(value, "in string_agg with DISTINCT");
  const items = `json_group_array${argumentsAndClauses({ ...call, order }, [value], scope)}`;
  const itemsOrNull = `nullif(nullif(${items}, '[]'), '[null]')`;
  return { sql: `patina_array_to_string(${itemsOrNull}, coalesce(${separator}, ''))`, type: "text" };
}

/**
 * Unlike PostgreSQL, Patina lets queries mix some text with numbers, and marks such values as `loose`. An aggregate
 * inherits two kinds of this mark from its argument:
 * - `number` was computed from text, and so was its sum, minimum or maximum.
 * - `member` is the result of `->>`. In `max(meta ->> 'n') > 5`, the maximum must be numeric rather than textual, so
 *   `native` has a second version of the SQL, which aggregates the members with their JSON types.
 */
function looseAggregate(
  { name }: Call,
  [first]: readonly Typed[],
  sqlWithArguments: (sqls: string[]) => string,
): Partial<Typed> {
  if (first?.loose === "number" && /^(sum|min|max)$/.test(name)) return { loose: "number" };
  if (first?.loose !== "member" || !/^(min|max)$/.test(name)) return {};
  return { loose: "member", native: sqlWithArguments([coerce(first, "any").sql]) };
}

/** Adds a no-op EXCLUDE clause to a moving frame, which makes SQLite compute every frame from scratch. */
function withRecomputedFrames(over: Call["over"], scope: Scope): Call["over"] {
  const window = typeof over === "string" ? scope.windows?.find(({ name }) => isSameName(name, over))?.window : over;
  if (window === undefined || !MOVING_START.test(window.frame) || window.frame.includes("exclude")) return over;
  return { ...window, frame: `${window.frame} exclude no others` };
}

/** Writes what follows an aggregate's name: its arguments in parentheses, and then FILTER and OVER. */
function argumentsAndClauses(
  { isDistinct, order = [], filter, over }: Call,
  args: readonly string[],
  scope: Scope,
): string {
  let sql = `(${isDistinct === true ? "DISTINCT " : ""}${args.join()}${orderSql(order, scope)})`;
  if (filter !== undefined) sql += ` FILTER (WHERE ${condition(compile(filter, scope))})`;
  // SQLite computes identical aggregates only once. A unique, always true filter keeps random ones separate.
  else if (over === undefined && isVolatile(sql)) sql += ` FILTER (WHERE ${++scope.context.used.names})`;
  if (over === undefined) return sql;
  return `${sql} OVER ${typeof over === "string" ? quoteName(over) : windowSql(over, scope)}`;
}
