/**
 * Compiles the PostgreSQL functions that need more than a fixed signature to be translated into SQLite's SQL. For
 * example, `coalesce` returns the common type of its arguments, and `now()` becomes one literal for the whole query.
 *
 * A `TypedSql` is a compiled expression: its SQLite SQL with its PostgreSQL type. `combineInCommonType` converts
 * several of them to their common type, and passes their SQL to a callback that writes the call.
 */
import { sqlStateError, unsupported } from "../refusals.ts";
import type { Call } from "../syntax/tree.ts";
import { isNumber } from "../values/sql-types.ts";
import { castTo } from "./casts.ts";
import { commonShape, combineInCommonType } from "./common-type.ts";
import { compileOperator } from "./operators.ts";
import type { Scope } from "./scope.ts";
import type { CompiledCall } from "./signature-calls.ts";
import { coerce, condition, withDefaultType, sqlLiteralOf, type TypedSql } from "./typed.ts";
import { rejectIfRandom } from "./volatile.ts";

/** The offset of `lag` appears twice in the generated SQL, so without a limit each level of nesting would double it. */
const OFFSET_CHARS_MAX = 10_000;

/** Compiles the functions whose types a fixed signature cannot express. Returns undefined for all others. */
export function compileSpecialCall(
  { name }: Call,
  args: readonly TypedSql[],
  { context }: Scope,
): CompiledCall | undefined {
  const [first, second, third] = args;
  if (/^(now|(current|transaction|statement|clock)_timestamp)$/.test(name) && first === undefined)
    return { sql: sqlLiteralOf(context.now), type: "timestamptz" };
  if (name === "current_date") return { sql: sqlLiteralOf(context.now.slice(0, 10)), type: "date" };
  if (first === undefined) return undefined;
  // The extra NULL is there because SQLite's `coalesce` needs at least two arguments.
  if (name === "coalesce" || name === "ifnull")
    return combineInCommonType(args, (sqls) => `coalesce(${sqls.join()}, NULL)`);
  if (name === "greatest" || name === "least")
    return combineInCommonType(args, (sqls) => `patina_${name}(${sqls.join()})`);
  if (name === "concat") return { sql: `concat(${args.map(outputTextSql).join()})`, type: "text" };
  if (name === "concat_ws") return { sql: `patina_concat_ws(${args.map(outputTextSql).join()})`, type: "text" };
  if (name === "format") return compileFormat(first, args.slice(1));
  // PostgreSQL's `date(x)` is a cast. With 'now', a number or more arguments, the call means SQLite's own `date`.
  const hasSqliteArguments = second !== undefined || first.literal === "now" || isNumber(first.type);
  if (name === "date" && !hasSqliteArguments) return castTo(first, "date");
  if (second === undefined) return undefined;
  // With several arguments, `min` and `max` are SQLite's scalar functions rather than aggregates.
  if (/^(nullif|min|max)$/.test(name)) return combineInCommonType(args, (sqls) => `${name}(${sqls.join()})`);
  if (name === "mod" && third === undefined) return compileOperator("%", first, second);
  if ((name === "if" || name === "iif") && args.length <= 3) {
    // A string literal counts as text here, instead of taking the type of the other result.
    const results = args.slice(1).map((value) => (typeof value.literal === "string" ? withDefaultType(value) : value));
    return combineInCommonType(results, (sqls) => `iif(${condition(first)}, ${sqls.join()})`);
  }
  const isLagOrLead = name === "lag" || name === "lead";
  return isLagOrLead && args.length <= 3 ? compileLagOrLead(name, first, second, third) : undefined;
}

function compileFormat(format: TypedSql, values: readonly TypedSql[]): TypedSql {
  const unsupportedFormat = (): Error => unsupported("this format", "Give a literal with only %s, or use printf.");
  const text = format.literal;
  if (typeof text !== "string") throw unsupportedFormat(); // Only a literal can be checked.
  const withoutEscapedPercents = text.replaceAll("%%", "");
  // Only SQLite's `format` has specifiers such as `%d`, so the client must mean that function.
  const hasSqliteSpecifier = /%[-+ #,\d.]*[dfegxXoqQc]/.test(withoutEscapedPercents);
  if (hasSqliteSpecifier)
    return { sql: `printf(${[format, ...values].map((value) => withDefaultType(value).sql).join()})`, type: "text" };
  const hasOnlyStringSpecifiers = /^(?:[^%]|%[s%])*$/.test(text);
  if (!hasOnlyStringSpecifiers) throw unsupportedFormat();
  const placeholderCount = withoutEscapedPercents.split("%s").length - 1;
  if (placeholderCount > values.length)
    throw sqlStateError("22023", "too few arguments for format()", "Give a value for each %s.");
  // SQLite's `printf` returns NULL instead of an empty string.
  return { sql: `coalesce(printf(${[format, ...values].map(outputTextSql).join()}), '')`, type: "text" };
}

/**
 * SQLite's `lag` cannot see later rows, so an offset that might be negative is compiled as `lead` with the opposite
 * sign: `lag(x, n)` becomes `lead(x, -(n))`.
 *
 * The call still lacks its OVER clause, so it is returned in two pieces: SQL with a placeholder, such as `lead(#)`, and
 * the arguments (`aggregated`). The caller puts them together.
 */
function compileLagOrLead(
  name: string,
  value: TypedSql,
  count: TypedSql,
  fallback: TypedSql | undefined,
): CompiledCall {
  const offset = coerce(count, "int8").sql;
  const isUnsignedLiteral = /^\d+$/.test(offset);
  const turnsIntoLead = name === "lag" && !isUnsignedLiteral;
  const possibleResults = fallback === undefined ? [value] : [value, fallback];
  const common = commonShape(possibleResults);
  const type = common.type === "unknown" ? "text" : common.type;

  const argumentSqls = [coerce(value, type).sql, turnsIntoLead ? `-(${offset})` : offset];
  if (fallback !== undefined) {
    const fallbackSql = coerce(fallback, type).sql;
    argumentSqls.push(isUnsignedLiteral ? fallbackSql : nullIfOffsetIsNull(offset, fallbackSql));
  }
  return { ...common, type, sql: `${turnsIntoLead ? "lead" : name}(#)`, aggregated: argumentSqls };
}

/**
 * `lag(x, NULL, 0)` is NULL in PostgreSQL, whereas SQLite returns the fallback 0. So the fallback tests the offset.
 * That evaluates the offset a second time, which is why `rejectIfRandom` rejects an offset that calls `random()`.
 */
function nullIfOffsetIsNull(offset: string, fallback: string): string {
  if (offset.length > OFFSET_CHARS_MAX) throw unsupported("an offset this long", "Compute it in a subquery in FROM.");
  return `iif(${rejectIfRandom(offset, "as an offset")} IS NULL, NULL, ${fallback})`;
}

/** Converts a value to text as `concat` and `format` do, which write booleans as `t` and `f`. */
function outputTextSql(value: TypedSql): string {
  const { sql } = castTo(value, "text");
  return value.type === "bool" ? `substr(${sql}, 1, 1)` : sql;
}
