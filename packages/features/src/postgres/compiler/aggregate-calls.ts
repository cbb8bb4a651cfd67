/**
 * Finishes the translation of a PostgreSQL aggregate or window function into SQLite's SQL. The call arrives as a
 * template such as `sum(#)`. This file replaces `(#)` with the arguments and their DISTINCT, ORDER BY, FILTER and OVER
 * clauses, and works around the cases in which SQLite would compute a different result.
 *
 * A `TypedSql` is a compiled expression: its SQLite SQL with its PostgreSQL type.
 */
import { quoteName } from "@patina/database/threads";
import type { Call } from "../syntax/tree.ts";
import { compile, type Scope } from "./scope.ts";
import type { CompiledCall } from "./signature-calls.ts";
import { orderSql, windowSql } from "./sort-keys.ts";
import { coerce, condition, type TypedSql } from "./typed.ts";
import { callsRandom, rejectIfRandom } from "./volatile.ts";
import { accurateOverClause } from "./window-frames.ts";

/**
 * Compiles an aggregate call. For `sum(x)`:
 * - `call` is the syntax tree.
 * - `args` has `x` before any type conversion. It decides which workarounds apply.
 * - `compiled` has the template `sum(#)`, and in `aggregated` the converted SQL of `x`, which replaces the `#`.
 */
export function compileAggregate(
  call: Call,
  args: readonly TypedSql[],
  compiled: CompiledCall,
  scope: Scope,
): TypedSql {
  const { aggregated: argumentSqls = [], ...template } = compiled;
  if (call.name === "string_agg" && call.isDistinct === true)
    return compileDistinctStringAgg(call, argumentSqls, scope);
  // SQLite re-evaluates the arguments of JSON aggregates for each frame, so they must not be random.
  if (call.over !== undefined && template.sql.includes("json_group_"))
    rejectIfRandom(argumentSqls.join(), `in ${call.name} with OVER`);
  // As a window slides, SQLite subtracts the departing row from the result. If the subtraction would be inaccurate,
  // `accurateOverClause` rewrites the OVER clause so that SQLite recomputes each frame.
  const over = accurateOverClause(call, args, scope);
  const fillTemplate = (sqls: readonly string[]): string =>
    template.sql.replace("(#)", () => argumentsAndClauses({ ...call, over }, sqls, scope));
  const result: TypedSql = { ...template, sql: fillTemplate(argumentSqls) };
  const [argument] = args;
  return argument === undefined ? result : keepUsableAsNumber(call, argument, result, fillTemplate);
}

/**
 * Unlike PostgreSQL, Patina lets a query use text as a number, as in `meta ->> 'cpus' > 5`. The field `loose` marks the
 * values for which that is allowed. This passes the mark on to the result, so `max(meta ->> 'cpus') > 5` works too.
 */
function keepUsableAsNumber(
  { name }: Call,
  argument: TypedSql,
  result: TypedSql,
  fillTemplate: (sqls: readonly string[]) => string,
): TypedSql {
  const isMinOrMax = name === "min" || name === "max";
  const isNumberFromText = argument.loose === "number";
  if (isNumberFromText && (isMinOrMax || name === "sum")) return { ...result, loose: "number" };

  const isExtractedFromJson = argument.loose === "member";
  if (isExtractedFromJson && isMinOrMax) {
    // The maximum of 9 and 10 is '9' as text, but 10 as a number. We cannot tell yet which the query needs, so the
    // result offers both: `sql` compares text, and `native` compares numbers.
    const unconvertedValueSql = coerce(argument, "any").sql; // The type `any` keeps JSON numbers as numbers.
    const sqlForNumericUse = fillTemplate([unconvertedValueSql]);
    return { ...result, loose: "member", native: sqlForNumericUse };
  }
  return result;
}

/**
 * Compiles `string_agg(DISTINCT value, separator)`. SQLite allows DISTINCT only in aggregates with one argument, so the
 * SQL collects the distinct values in an array, and then joins the array.
 */
function compileDistinctStringAgg(call: Call, [value = "", separator]: readonly string[], scope: Scope): TypedSql {
  // Without an ORDER BY, sort by the value itself, as PostgreSQL does when it removes duplicates.
  const byValue = call.args.slice(0, 1).map((by) => ({ by, direction: "" }));
  const order = call.order?.length === 0 ? byValue : (call.order ?? []);
  rejectIfRandom(value, "in string_agg with DISTINCT");
  const items = `json_group_array${argumentsAndClauses({ ...call, order }, [value], scope)}`;
  const itemsOrNull = `nullif(nullif(${items}, '[]'), '[null]')`;
  return { sql: `patina_array_to_string(${itemsOrNull}, coalesce(${separator}, ''))`, type: "text" };
}

/** Writes what follows an aggregate's name: its arguments in parentheses, and then FILTER and OVER. */
function argumentsAndClauses(
  { isDistinct, order = [], filter, over }: Call,
  args: readonly string[],
  scope: Scope,
): string {
  let sql = `(${isDistinct === true ? "DISTINCT " : ""}${args.join()}${orderSql(order, scope)})`;
  if (filter !== undefined) {
    sql += ` FILTER (WHERE ${condition(compile(filter, scope))})`;
  } else if (over === undefined && callsRandom(sql)) {
    // SQLite computes identical aggregates only once, so `sum(random()), sum(random())` would give two equal values.
    // Make each call unique with a filter that is always true, such as `WHERE 1` and `WHERE 2`.
    const uniquePositiveNumber = ++scope.context.used.names;
    sql += ` FILTER (WHERE ${uniquePositiveNumber})`;
  }
  if (over === undefined) return sql;
  return `${sql} OVER ${typeof over === "string" ? quoteName(over) : windowSql(over, scope)}`;
}
