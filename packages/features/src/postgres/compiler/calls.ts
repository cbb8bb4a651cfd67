/**
 * Compiles function calls, as part of translating a PostgreSQL query into SQLite's SQL. Most functions are looked up in
 * `signatures.ts` by the types of their arguments, while those with special typing rules, such as `coalesce`, are
 * handled here. This file also writes the DISTINCT, ORDER BY, FILTER and OVER clauses of aggregate and window
 * functions.
 */
import { quoteName } from "@patina/database/threads";
import { refusal, unsupported } from "../refusals.js";
import type { Call, Sort, Window } from "../syntax/tree.js";
import { isNumber, itemOf, type SqlType } from "../values/sql-types.js";
import { castTo, jsonText } from "./casts.js";
import { argumentsFor } from "./mixed-types.js";
import { compileOperator } from "./operators.js";
import { compile, isSameName, type Scope } from "./scope.js";
import { type Signature, SIGNATURES } from "./signatures.js";
import { coerce, condition, oneOf, SCALE_MAX, withDefaultType, sqlOf, type Typed, typeOf, widens } from "./typed.js";
import { forEachRow, isVolatile, requireStable } from "./volatile.js";

/**
 * When a row leaves a window frame, SQLite reverses its contribution to the aggregate. For these functions, that loses
 * digits or cuts text in the wrong place.
 */
const CANNOT_UNDO = /^(sum|avg|total|median|percentile\w*|string_agg|group_concat|array_agg|jsonb?_group_\w+)$/;
/** Matches a window frame whose start moves, so that rows leave it. */
const MOVING_START = /^ \w+ (?!(between )?unbounded)/;
/** The offset of `lag` appears twice in the generated SQL, so without a limit each level of nesting would double it. */
const OFFSET_CHARS_MAX = 10_000;

export function compileCall(call: Call, scope: Scope): Typed {
  const args = argumentsFor(
    call.name,
    call.args.map((arg) => compile(arg, scope)),
  );
  const result = compileSpecialCall(call, args, scope) ?? compileBySignature(call, args);
  const hasClauses =
    call.isDistinct === true || (call.order ?? []).length > 0 || (call.filter ?? call.over) !== undefined;
  if (result.aggregated === undefined) {
    // An ordinary function is complete as it is, except that a random one must be made to run for each row.
    if (!hasClauses)
      return /^random(blob)?$/.test(call.name) ? { ...result, sql: forEachRow(result.sql, scope) } : result;
    throw refusal(
      "42809",
      `${call.name} is not an aggregate function`,
      "Leave out DISTINCT, ORDER BY, FILTER and OVER.",
    );
  }
  const { aggregated, ...typed } = result;
  // SQLite allows DISTINCT only in aggregates with one argument, so collect the values in an array and join them.
  if (call.name === "string_agg" && call.isDistinct === true) {
    // Without an ORDER BY, sort by the value itself, as PostgreSQL does when it removes duplicates.
    const order =
      call.order?.length === 0 ? call.args.slice(0, 1).map((by) => ({ by, direction: "" })) : (call.order ?? []);
    const [value = "", separator] = aggregated;
    const items = `json_group_array${clauses({ ...call, order }, [requireStable(value, "in string_agg with DISTINCT")], scope)}`;
    const sql = `patina_array_to_string(nullif(nullif(${items}, '[]'), '[null]'), coalesce(${separator}, ''))`;
    return { sql, type: "text" };
  }
  // SQLite re-evaluates the arguments of JSON aggregates for each frame, so they must not be random.
  if (call.over !== undefined && typed.sql.includes("json_group_"))
    requireStable(aggregated.join(), `in ${call.name} with OVER`);
  // Integers and intervals add up without rounding, so SQLite can safely subtract the rows that leave a frame.
  const isExact = /^(sum|avg)$/.test(call.name) && args.every((arg) => ["int8", "interval"].includes(typeOf(arg)));
  const over = CANNOT_UNDO.test(call.name) && !isExact ? withRecomputedFrames(call.over, scope) : call.over;
  const sqlWithArguments = (sqls: readonly string[]): string =>
    typed.sql.replace("(#)", () => clauses({ ...call, over }, sqls, scope));
  return { ...typed, sql: sqlWithArguments(aggregated), ...looseAggregate(call, args, sqlWithArguments) };
}

/**
 * Carries `Typed.loose` over to an aggregate. In `max(meta ->> 'n') > 5`, the maximum must be numeric rather than
 * textual.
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

/**
 * A compiled call. For an aggregate, `sql` still has the placeholder `(#)`, and `aggregated` holds the arguments for
 * it.
 */
type CompiledCall = Typed & { readonly aggregated?: readonly string[] };

/** Compiles the functions whose types a fixed signature cannot express. Returns undefined for all others. */
function compileSpecialCall({ name }: Call, args: readonly Typed[], { context }: Scope): CompiledCall | undefined {
  const [first, second, third] = args;
  if (/^(now|(current|transaction|statement|clock)_timestamp)$/.test(name) && first === undefined)
    return { sql: sqlOf(context.now), type: "timestamptz" };
  if (name === "current_date") return { sql: sqlOf(context.now.slice(0, 10)), type: "date" };
  if (first === undefined) return undefined;
  if (name === "coalesce" || name === "ifnull") return oneOf(args, (sqls) => `coalesce(${sqls.join()}, NULL)`);
  if (name === "greatest" || name === "least") return oneOf(args, (sqls) => `patina_${name}(${sqls.join()})`);
  if (name === "concat") return { sql: `concat(${args.map(outputTextSql).join()})`, type: "text" };
  if (name === "concat_ws") return { sql: `patina_concat_ws(${args.map(outputTextSql).join()})`, type: "text" };
  if (name === "format") return compileFormat(first, args.slice(1));
  // PostgreSQL's `date(x)` is a cast. With 'now', a number or more arguments, the call means SQLite's own `date`.
  if (name === "date" && second === undefined && first.literal !== "now" && !isNumber(first.type))
    return castTo(first, "date");
  if (second === undefined) return undefined;
  // With several arguments, `min` and `max` are SQLite's scalar functions rather than aggregates.
  if (/^(nullif|min|max)$/.test(name)) return oneOf(args, (sqls) => `${name}(${sqls.join()})`);
  if (name === "mod" && third === undefined) return compileOperator("%", first, second);
  if (/^ii?f$/.test(name) && args.length <= 3) {
    const results = args.slice(1).map((value) => (typeof value.literal === "string" ? withDefaultType(value) : value));
    return oneOf(results, (sqls) => `iif(${condition(first)}, ${sqls.join()})`);
  }
  return (name === "lag" || name === "lead") && args.length <= 3
    ? compileLagOrLead(name, first, second, third)
    : undefined;
}

function compileFormat(format: Typed, values: readonly Typed[]): Typed {
  // A format that is not a literal cannot be checked. A lone `%` stands in for it, so that it is rejected below.
  const text = format.literal ?? "%";
  // Only SQLite's `format` has specifiers such as `%d`, so the client must mean that function.
  if (/%[-+ #,\d.]*[dfegxXoqQc]/.test(text.replaceAll("%%", "")))
    return { sql: `printf(${[format, ...values].map((value) => withDefaultType(value).sql).join()})`, type: "text" };
  if (!/^(?:[^%]|%[s%])*$/.test(text)) throw unsupported("this format", "Give a literal with only %s, or use printf.");
  if (text.replaceAll("%%", "").split("%s").length - 1 > values.length)
    throw refusal("22023", "too few arguments for format()", "Give a value for each %s.");
  // SQLite's `printf` returns NULL instead of an empty string.
  return { sql: `coalesce(printf(${[format, ...values].map(outputTextSql).join()}), '')`, type: "text" };
}

/**
 * SQLite's `lag` cannot see later rows, so an offset that might be negative is compiled as `lead` with the opposite
 * sign.
 */
function compileLagOrLead(name: string, value: Typed, count: Typed, fallback: Typed | undefined): CompiledCall {
  const offset = coerce(count, "int8").sql;
  const isUnsignedLiteral = /^\d+$/.test(offset);
  const aggregated: string[] = [];
  const result = oneOf(fallback === undefined ? [value] : [value, fallback], ([sql = "", otherwise]) => {
    aggregated.push(sql, isUnsignedLiteral || name === "lead" ? offset : `-(${offset})`);
    if (otherwise !== undefined) aggregated.push(isUnsignedLiteral ? otherwise : nullWith(offset, otherwise));
    return `${isUnsignedLiteral ? name : "lead"}(#)`;
  });
  return { ...result, aggregated };
}

/** Makes the default NULL if the offset is NULL. SQLite would otherwise return the default, unlike PostgreSQL. */
function nullWith(offset: string, fallback: string): string {
  if (offset.length > OFFSET_CHARS_MAX) throw unsupported("an offset this long", "Compute it in a subquery in FROM.");
  return `iif(${requireStable(offset, "as an offset")} IS NULL, NULL, ${fallback})`;
}

/** Converts a value to text as `concat` and `format` do, which write booleans as `t` and `f`. */
function outputTextSql(value: Typed): string {
  const { sql } = castTo(value, "text");
  return value.type === "bool" ? `substr(${sql}, 1, 1)` : sql;
}

/** Converts a call's arguments to the types of the signature that fits them, and fills in that signature's SQL. */
function compileBySignature(call: Call, given: readonly Typed[]): CompiledCall {
  const { takes, result, sql } = signatureFor(call.name, given.map(typeOf));
  const args = given.map((arg, i) => {
    const type = takes[i] ?? takes.at(-1) ?? "*";
    if (type === "json" && typeOf(arg) === "text") return { sql: jsonText(arg.sql), type };
    return type === "*" ? withDefaultType(arg) : coerce(arg, type);
  });
  const sqls = args.map((arg) => arg.sql);
  const [first] = given.map(withDefaultType);
  const hasTypeOfFirst = result === "same";
  const shape = {
    type: hasTypeOfFirst ? (first?.type ?? "text") : result,
    scale: hasTypeOfFirst ? first?.scale : scaleOfCall(call),
    isElapsed: hasTypeOfFirst && first?.isElapsed,
  };
  if (sql.includes("(#)")) return { ...shape, sql, aggregated: sqls };
  // `$1` stands for the first argument, and `$*` for all arguments.
  return { ...shape, sql: sql.replace(/\$(\d|\*)/g, (_, at: string) => sqls[Number(at) - 1] ?? sqls.join()) };
}

/** Returns the number of decimal places in a call's result, or undefined if the query's text does not determine it. */
function scaleOfCall({ name, args: [first, second] }: Call): number | undefined {
  if (name === "extract") return first?.kind === "string" && /^(epoch|second)$/i.test(first.text) ? 6 : 0;
  if (!/^(round|trunc|ceil|ceiling|floor|sign)$/.test(name)) return undefined;
  if (second === undefined) return 0;
  return second.kind === "number" && Number(second.text) <= SCALE_MAX ? Number(second.text) : undefined;
}

function signatureFor(name: string, types: readonly SqlType[]): Signature {
  const signatures = SIGNATURES.get(name);
  if (signatures === undefined) throw unsupported(`the function ${name}`);
  const fitting = (fits: (from: SqlType, to: SqlType) => boolean): Signature | undefined =>
    signatures.find(({ takes, repeats }) => {
      if (repeats ? types.length < takes.length : types.length !== takes.length) return false;
      return types.every((type, i) => {
        const wanted = takes[i] ?? takes.at(-1) ?? "*";
        return wanted === "*" || fits(type, wanted);
      });
    });
  // `substring(text, 'pattern')` is PostgreSQL's regular expression variant, which is not supported.
  const isPattern = name === "substring" && types[1] === "unknown" && types.length === 2;
  // Prefer an exact match, then implicit widening, and finally reading text as a timestamp or as JSON.
  const found =
    fitting((from, to) => from === to || from === "unknown") ??
    fitting((from, to) => to !== "any" && widens(from, to)) ??
    fitting(
      (from, to) => (from === "text" && (to === "timestamptz" || to === "json")) || (to !== "any" && widens(from, to)),
    );
  if (found !== undefined && !isPattern) return found;
  throw unsupported(`${name.replace("operator ", "")}(${types.join(", ")})`, "Cast the arguments, as in value::text.");
}

/** Writes what follows an aggregate's name: its arguments in parentheses, and then FILTER and OVER. */
function clauses({ isDistinct, order = [], filter, over }: Call, args: readonly string[], scope: Scope): string {
  let sql = `(${isDistinct === true ? "DISTINCT " : ""}${args.join()}${orderSql(order, scope)})`;
  if (filter !== undefined) sql += ` FILTER (WHERE ${condition(compile(filter, scope))})`;
  // SQLite computes identical aggregates only once. A unique, always true filter keeps random ones separate.
  else if (over === undefined && isVolatile(sql)) sql += ` FILTER (WHERE ${++scope.context.used.names})`;
  if (over === undefined) return sql;
  return `${sql} OVER ${typeof over === "string" ? quoteName(over) : windowSql(over, scope)}`;
}

export function windowSql({ base, partition, order, frame }: Window, scope: Scope): string {
  const keys = partition.map((key) => keySql(compile(key, scope))).join();
  return `(${base === undefined ? "" : quoteName(base)}${keys === "" ? "" : ` PARTITION BY ${keys}`}${orderSql(order, scope)}${frame})`;
}

function orderSql(order: readonly Sort[], scope: Scope): string {
  return order.length === 0
    ? ""
    : ` ORDER BY ${order.map(({ by, direction }) => keySql(compile(by, scope)) + direction).join()}`;
}

/**
 * Returns the SQL for a sort or group key. An integer constant gets `+ 0`, or SQLite would read it as a column number.
 */
export function keySql(value: Typed): string {
  assertOrdered(value.type);
  const { sql } = withDefaultType(value);
  return /^[-+(\d)]+$/.test(sql) ? `(${sql} + 0)` : sql;
}

export function assertOrdered(type: SqlType): void {
  if (type === "json" || itemOf(type) !== undefined)
    throw unsupported(`sorting or grouping by ${type}`, "Use a value that you extract with ->>.");
}
