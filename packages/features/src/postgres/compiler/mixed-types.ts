/**
 * Patina serves PostgreSQL clients by compiling their queries into SQLite's SQL. Some of those queries were written for
 * SQLite, and use text as a number or a number as text, as in `sum(meta ->> 'cpus')`. This file makes them work.
 * PostgreSQL would reject them, so no valid PostgreSQL query changes its result.
 *
 * A `TypedSql` is a fragment of SQL with its type. The usual fix is the type `any` (known only at run time),
 * which passes the compiler's type checks. `loose: "number"` marks a number that was computed from text.
 */
import { isNumber, isTime } from "../values/sql-types.ts";
import { coerce, type TypedSql, typeOf } from "./typed.ts";

const TEXT_FUNCTIONS =
  /^(operator i?like|substr|substring|length|octet_length|replace|lower|upper|[blr]trim|instr|unicode|string_agg)$/;
const NUMBER_FUNCTIONS =
  /^(sum|avg|median|abs|round|trunc|ceil|ceiling|floor|sign|sqrt|ln|log\d*|exp|pow|power|to_timestamp)$/;

/**
 * Converts text to a number. The query fails unless the whole text is a number. SQLite's own conversion would use just
 * the leading digits, so subtracting two dates that are stored as text would silently subtract their years.
 */
export function asNumber(value: TypedSql): TypedSql {
  if (typeOf(value) === "text")
    return { sql: `patina_number(${coerce(value, "any").sql})`, type: "any", loose: "number" };
  // A number that was computed from text may be an integer or a float at run time, so it gets the type `any` too.
  return value.loose === "number" ? { ...value, type: "any" } : value;
}

/** Makes a number or a time usable as text, by returning its stored value with the type `any`. */
export function asStored(value: TypedSql): TypedSql {
  const type = typeOf(value);
  // Only a time column has `stored`, which reads the time as it was written. Its `sql` would reformat the time.
  return isNumber(type) || isTime(type) ? { sql: value.stored ?? value.sql, type: "any" } : value;
}

/** Converts a function's arguments, so that a text function accepts numbers, and a number function accepts text. */
export function adaptArgumentTypes(name: string, args: readonly TypedSql[]): readonly TypedSql[] {
  const [first, ...rest] = args;
  if (first === undefined) return args;
  if (TEXT_FUNCTIONS.test(name)) {
    // The later arguments of `substr` are a position and a length, so they stay numbers.
    return name.startsWith("substr") ? [asStored(first), ...rest] : args.map(asStored);
  }
  if (!NUMBER_FUNCTIONS.test(name)) return args;
  const number = asNumber(first);
  const comesFromText = typeOf(first) === "text" || first.loose === "number";
  // SQLite rounds the text '2.5' to 3. PostgreSQL rounds a float 2.5 to 2, but a `numeric` 2.5 to 3, so use `numeric`.
  if (name === "round" && comesFromText) return [coerce(number, "numeric"), ...rest];
  return [number, ...rest];
}

/**
 * Gives a view's column the type `any` if the column uses text as a number, as `(meta ->> 'cpus') * 2` does. PostgreSQL
 * has no type for such a column, so the column returns whatever SQLite computes.
 */
export function asViewColumn(value: TypedSql): TypedSql {
  // `patina_number` comes from `asNumber` above. `patina_member_value` reads a JSON number as a number, not as text.
  const usesTextOrJsonAsNumber = /patina_(member_value|number)\(/.test(value.sql);
  return usesTextOrJsonAsNumber ? { sql: value.sql, type: "any" } : value;
}
