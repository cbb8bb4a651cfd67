/**
 * Lets queries on the PostgreSQL listener use text as a number and a number as text, as SQLite does, for example in
 * `sum(meta ->> 'cpus')`. Clients whose SQL was written for Patina's other listeners rely on this. PostgreSQL rejects
 * such queries, so accepting them does not change the result of any valid PostgreSQL query.
 *
 * A `Typed` is a fragment of SQL with its type. These functions change that type to `any` (known only at run time),
 * which passes the compiler's type checks. `loose: "number"` marks a number that was computed from text.
 */
import { isNumber, isTime } from "../values/sql-types.js";
import { coerce, type Typed, typeOf } from "./typed.js";

const TEXT_FUNCTIONS =
  /^(operator i?like|substr|substring|length|octet_length|replace|lower|upper|[blr]trim|instr|unicode|string_agg)$/;
const NUMBER_FUNCTIONS =
  /^(sum|avg|median|abs|round|trunc|ceil|ceiling|floor|sign|sqrt|ln|log\d*|exp|pow|power|to_timestamp)$/;

/**
 * Treats text as a number, and fails the query if it is not one. SQLite would use the leading digits, so that
 * subtracting two dates would silently subtract their years.
 */
export function asNumber(value: Typed): Typed {
  if (typeOf(value) === "text")
    return { sql: `patina_number(${coerce(value, "any").sql})`, type: "any", loose: "number" };
  // A number that was already computed from text needs no conversion, but may be an integer or a float at run time.
  return value.loose === "number" ? { ...value, type: "any" } : value;
}

/** Returns a number or a time as its untyped stored value, which can then be used as text. */
export function asStored(value: Typed): Typed {
  const type = typeOf(value);
  // For a time column, `sql` converts the value to a uniform format, and `stored` is the SQL of the bare column.
  return isNumber(type) || isTime(type) ? { sql: value.stored ?? value.sql, type: "any" } : value;
}

/** Adapts the arguments of a text or number function that was called with the other kind of value. */
export function argumentsFor(name: string, args: readonly Typed[]): readonly Typed[] {
  const [first, ...rest] = args;
  if (first === undefined) return args;
  if (TEXT_FUNCTIONS.test(name)) {
    // The later arguments of `substr` are a position and a length, so they stay numbers.
    return name.startsWith("substr") ? [asStored(first), ...rest] : args.map(asStored);
  }
  if (!NUMBER_FUNCTIONS.test(name)) return args;
  const number = asNumber(first);
  const comesFromText = typeOf(first) === "text" || first.loose === "number";
  // Rounding the text 2.5 must give 3, as in SQLite. PostgreSQL does that for a `numeric`, but gives 2 for a float.
  if (name === "round" && comesFromText) return [coerce(number, "numeric"), ...rest];
  return [number, ...rest];
}

/**
 * Adjusts the inferred type of a column in a SQL view. A column such as `(meta ->> 'cpus') * 2` has no PostgreSQL type,
 * so it returns whatever SQLite computes. It is recognised by the conversion that the compiler has put in its SQL.
 */
export function inView(value: Typed): Typed {
  const usesTextOrJsonAsNumber = /patina_(member_value|number)\(/.test(value.sql);
  return usesTextOrJsonAsNumber ? { sql: value.sql, type: "any" } : value;
}
