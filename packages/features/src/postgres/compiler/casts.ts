/**
 * Compiles explicit casts (`value::type` and CAST), as part of translating a PostgreSQL query into SQLite's SQL.
 * SQLite's own CAST follows different rules, so most casts become calls to `patina_cast`, a function from
 * `sql/functions.ts`. Casts that cannot be given PostgreSQL's behaviour are rejected.
 *
 * A `TypedSql` is a compiled expression: its SQLite SQL with its PostgreSQL type, and its number of decimal places
 * (`scale`) if that is known. `coerce` applies the conversions that need no explicit cast.
 */
import { unsupported } from "../refusals.ts";
import type { TypeName } from "../syntax/tree.ts";
import { isNumber, isTime, arrayItemTypeOf, type SqlType, typeNamed } from "../values/sql-types.ts";
import { coerce, scaleOf, SCALE_MAX, withDefaultType, type TypedSql, typeOf, convertsImplicitly } from "./typed.ts";

/** Tells `patina_cast` that the number of decimal places is unknown. */
const UNKNOWN_SCALE = -1;

export function compileCast(value: TypedSql, { name, modifiers, isArray }: TypeName): TypedSql {
  // PostgreSQL identifies types and tables by numbers called oids. `20::regtype` gives the type's name, `bigint`.
  if (name === "regtype") return { sql: `patina_format_type(${coerce(value, "int8").sql})`, type: "text" };
  if (name === "regclass") return regclass(value);
  const scalar = typeNamed(name);
  if (scalar === undefined || /^(bp)?char$/.test(name)) {
    throw unsupported(`the type ${name}`, "Cast to text, bigint, numeric, float8, boolean, date or timestamptz.");
  }
  const result = castTo(value, isArray ? `${scalar}[]` : scalar);
  if (result.type === "text" && name === "uuid") return { sql: `patina_uuid(${result.sql})`, type: "text" };
  return limitedToSize(result, name, modifiers);
}

/** Applies the numbers after a type's name, as in `varchar(10)` or `numeric(10, 2)`. */
function limitedToSize(result: TypedSql, name: string, [size, scale = 0]: TypeName["modifiers"]): TypedSql {
  if (size === undefined) return result;
  if (result.type === "text") return { sql: `substr(${result.sql}, 1, ${size})`, type: "text" };
  if (result.type !== "numeric" || scale > SCALE_MAX) throw unsupported(`this precision of ${name}`, "Leave it out.");
  return { sql: `patina_numeric(${result.sql}, ${size}, ${scale})`, type: "numeric", scale };
}

/** Compiles `::regclass`, which turns a table's oid into its name, or its name into its oid. */
function regclass(value: TypedSql): TypedSql {
  if (typeOf(value) === "int8")
    return { sql: `(SELECT patina_quote_ident(relname) FROM pg_class WHERE oid = ${value.sql})`, type: "text" };
  // Take the last part of a qualified name such as `public.machines`.
  const name = `patina_parse_ident(${coerce(value, "text").sql}) ->> -1`;
  return { sql: `(SELECT oid FROM pg_class WHERE relname = (${name}) COLLATE NOCASE)`, type: "regclass" };
}

export function castTo(value: TypedSql, type: SqlType): TypedSql {
  const from = typeOf(value);
  // An untyped literal or parameter simply takes the type. A literal such as '1.50' keeps its decimal places.
  if (from === "unknown") {
    const [, fraction] = /^-?\d+\.?(\d*)$/.exec(value.literal ?? "") ?? [];
    return { ...coerce(value, type), scale: fraction?.length };
  }

  // A cast to the same type leaves the SQL unchanged (`withDefaultType` only updates a parameter's `type` field).
  // Integers and floats are exceptions, because SQLite lets an INTEGER column hold 1.5 or text.
  if (from === type && type !== "int8" && type !== "float8") return withDefaultType(value);

  // JSON and arrays have their own rules.
  if (type === "json" && from === "text")
    return { sql: `json(patina_cast(${jsonText(value.sql)}, 'text', 'json', ${UNKNOWN_SCALE}))`, type };
  if (from === "json" && type === "text") throw unsupported("a cast of JSON to text", "Extract a value with ->>.");
  const isImplicitArrayCast = isArrayType(from) && convertsImplicitly(from, type);
  if (isImplicitArrayCast) return coerce(value, type);

  // Everything else goes through `patina_cast`.
  if (!isCastable(from, type))
    throw unsupported(`a cast from ${from} to ${type}`, "Use extract, or cast to text first.");
  // A cast to text gives the text that a client would receive, so a value that cannot be sent cannot be cast either.
  if (type === "text") assertReturnable(value);
  const sql = `patina_cast(${castInputSql(value, type)}, '${from}', '${type}', ${value.scale ?? UNKNOWN_SCALE})`;
  return { sql, type, scale: scaleOf(value) };
}

/** Returns the SQL of the value to pass to `patina_cast`. */
function castInputSql(value: TypedSql, target: SqlType): string {
  // A time column is cast from its raw stored value, rather than from the normalised time in `value.sql`.
  if (value.stored !== undefined) return value.stored;
  // `->>` returns a JSON boolean as the text `true` or `false`. Cast to a number, it becomes 1 or 0, as in SQLite.
  const isExtractedFromJson = value.loose === "member";
  return isExtractedFromJson && isNumber(target) ? `patina_truth_as_digit(${value.sql})` : value.sql;
}

/** Wraps a column's SQL so that SQLite's binary JSON is read as JSON text. Any other SQL is returned unchanged. */
export function jsonText(sql: string): string {
  const isColumn = /^patina_\d+\.(c\d+|"[^"]*")$/.test(sql); // Such as `patina_1.c2` or `patina_1."meta"`.
  return isColumn ? `iif(typeof(${sql}) = 'blob', json(${sql}), ${sql})` : sql;
}

function isArrayType(type: SqlType): boolean {
  return arrayItemTypeOf(type) !== undefined;
}

/**
 * Whether `patina_cast` can convert between these types. It takes no arrays, and turns a regclass only into its oid.
 */
function isCastable(from: SqlType, to: SqlType): boolean {
  if (isArrayType(from)) return false;
  if (from === "regclass") return to === "int8";
  if (from === "text" || from === "any" || to === "text") return true;
  if (isTime(from)) return isTime(to) || isNumber(to);
  const isNumberOrBool = (type: SqlType): boolean => isNumber(type) || type === "bool";
  return (isNumberOrBool(from) || from === "json") && isNumberOrBool(to);
}

/** Throws if a value of this type cannot be sent to the client in the form that PostgreSQL would use. */
export function assertReturnable({ type, isElapsed }: Omit<TypedSql, "sql">): void {
  if (isArrayType(type)) throw unsupported("an array as a result", "Use array_to_string or string_agg.");
  if (type === "regclass") throw unsupported("a regclass as a result", "Cast it to oid.");
  // PostgreSQL prints `1 day` and `24 hours` differently, but Patina stores both as the same microseconds. Only the
  // difference of two times (`isElapsed`) can be printed correctly from its microseconds.
  if (type === "interval" && isElapsed !== true)
    throw unsupported("this interval as a result", "Use extract(epoch from …).");
}
