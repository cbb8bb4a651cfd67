/**
 * Defines `TypedSql`, the value that the PostgreSQL-to-SQLite compiler passes around: a fragment of SQLite's SQL
 * together with its PostgreSQL type. This file also has the rules for implicit conversions.
 *
 * The type `unknown` belongs to a literal or parameter that takes its type from its context, and `any` to a value whose
 * type is known only at run time.
 */
import type { SqlValue } from "@patina/base";
import { sqlStateError } from "../refusals.ts";
import { isNumber, isTime, arrayItemTypeOf, type Shape, type SqlType } from "../values/sql-types.ts";
import { fromText } from "../values/text-forms.ts";

export interface TypedSql extends Shape {
  /** The SQL, which can be used as an operand without further parentheses. */
  readonly sql: string;
  /** The text of a string literal, or null for the literal NULL. */
  readonly literal?: string | null;
  /** A parameter's type, in an object that all its uses share. The first use that needs a type sets the type. */
  readonly parameter?: { type: SqlType };
  /** For a time column, SQL that reads the time as it was written. `sql` converts the time to a uniform format. */
  readonly stored?: string;
  /**
   * Set if the value may be mixed with numbers as in SQLite, although PostgreSQL would reject that. It is one of:
   * - `column`: a text column.
   * - `member`: a JSON member as text, such as `meta ->> 'cpus'`.
   * - `number`: a number that was computed from text, and may be an integer.
   */
  readonly loose?: "column" | "member" | "number" | undefined;
  /** For a JSON member, SQL that keeps its JSON type: it returns 2 where `sql` returns '2'. */
  readonly native?: string;
  /**
   * Set for an interval that is the difference of two times. Other intervals cannot be returned to clients, because
   * PostgreSQL keeps their days and hours separate, whereas Patina has only microseconds.
   */
  readonly isElapsed?: boolean | undefined;
}

/** The largest scale (number of decimal places) that the compiler tracks. A larger scale counts as unknown. */
export const SCALE_MAX = 100;

/**
 * Chains of implicit conversions: a type converts to every later type in its chain. `bool` is included because queries
 * written for SQLite use booleans as numbers.
 */
const WIDENING: readonly (readonly SqlType[])[] = [
  ["bool", "regclass", "int8", "numeric", "float8"],
  ["date", "timestamp", "timestamptz"],
  ["json", "text"],
];

/** Writes a value as a SQLite literal. */
export function sqlLiteralOf(value: SqlValue): string {
  if (typeof value === "string") return `'${value.replaceAll("'", "''")}'`;
  if (value instanceof Uint8Array) return `x'${Buffer.from(value).toString("hex")}'`;
  const text = String(value).replace("Infinity", "9e999");
  return text.startsWith("-") ? `(${text})` : text;
}

export function bool(sql: string): TypedSql {
  return { sql: `(${sql})`, type: "bool" };
}

/** Returns a value's current type. A parameter may have been given its type since this use of it was compiled. */
export function typeOf(value: Shape & Pick<TypedSql, "parameter">): SqlType {
  return value.parameter?.type ?? value.type;
}

export function scaleOf(value: Shape): number | undefined {
  return value.type === "int8" ? 0 : value.scale;
}

export function convertsImplicitly(from: SqlType, to: SqlType): boolean {
  if (from === to || from === "unknown" || from === "any" || to === "any") return true;
  // Among arrays, only those of numbers widen.
  const [fromItem, toItem] = [arrayItemTypeOf(from), arrayItemTypeOf(to)];
  if (fromItem !== undefined && toItem !== undefined) return isNumber(fromItem) && convertsImplicitly(fromItem, toItem);
  return WIDENING.some((chain) => chain.includes(from) && chain.indexOf(from) < chain.indexOf(to));
}

/** Converts a value, or throws. Besides the pairs in `convertsImplicitly`, it also converts text to a time. */
export function coerce(value: TypedSql, type: SqlType): TypedSql {
  const { sql, literal, parameter } = value;
  // An untyped parameter takes the requested type, and keeps that type for the whole statement.
  if (parameter?.type === "unknown") parameter.type = type;
  const from = typeOf(value);
  // A quoted literal is converted at compile time, so that '5' becomes 5. NULL stays as it is.
  if (from === "unknown")
    return { sql: typeof literal === "string" ? sqlLiteralOf(fromText(literal, type)) : sql, type };
  if (from === type) return { ...value, type };

  // The next three conversions happen at run time. Text converts to a time because SQLite often stores times as text.
  if (isTime(type) && ["date", "text", "any"].includes(from)) return { sql: `patina_time(${sql}, '${type}')`, type };
  if (from === "any" && type === "text") return { sql: `CAST(${sql} AS TEXT)`, type };
  // A JSON member gets its JSON type back, so '2' becomes 2. A member that comes from a subquery has no `native` SQL,
  // so `patina_scalar` infers the type from the text.
  if (type === "any" && value.loose === "member") return { sql: value.native ?? `patina_scalar(${sql})`, type };

  // Any other widening, as from an integer to a float, only relabels the value.
  if (convertsImplicitly(from, type)) return { sql, type, scale: scaleOf(value) };
  throw sqlStateError(
    "42804",
    `a value of type ${from} is used where ${type} is needed`,
    `Cast it, as in value::${type}.`,
  );
}

/** Gives the type `text` to a value whose type is still unknown. */
export function withDefaultType(value: TypedSql): TypedSql {
  const type = typeOf(value);
  return coerce(value, type === "unknown" ? "text" : type);
}

export function jsonAsText<Value extends Shape>(value: Value): Value {
  return value.type === "json" ? { ...value, type: "text" } : value;
}

/** Returns the SQL for using a value as a condition. As in SQLite, numbers and `loose` text are accepted too. */
export function condition(value: TypedSql): string {
  const type = typeOf(value);
  if (type === "text" && value.loose !== undefined) return `patina_number(${coerce(value, "any").sql})`;
  return isNumber(type) || type === "any" ? value.sql : coerce(value, "bool").sql;
}
