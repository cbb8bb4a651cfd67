/**
 * Compiles binary operators, as part of translating a PostgreSQL query into SQLite's SQL. It covers bit operations,
 * concatenation, pattern matching and JSON access, and delegates arithmetic; comparisons are in `comparisons.ts`. Where
 * SQLite behaves differently, the SQL calls a `patina_` function instead, so `a ^ b` becomes `patina_power(a, b)`.
 *
 * A `TypedSql` is a compiled expression: its SQLite SQL with its PostgreSQL type. `coerce` converts it to another type.
 */
import { unsupported } from "../refusals.ts";
import { isPath } from "../values/json.ts";
import type { SqlType } from "../values/sql-types.ts";
import { compileArithmetic, noSuchOperator } from "./arithmetic-operators.ts";
import { castTo, jsonText } from "./casts.ts";
import { asNumber, asStored } from "./mixed-types.ts";
import { bool, coerce, withDefaultType, type TypedSql, typeOf } from "./typed.ts";

export function compileOperator(operator: string, left: TypedSql, right: TypedSql): TypedSql {
  const operandsAs = (type: SqlType): string => `${coerce(left, type).sql},${coerce(right, type).sql}`;
  if (["+", "-", "*", "/", "%"].includes(operator)) return compileArithmetic(operator, left, right);
  if (["&", "|", "<<", ">>"].includes(operator)) return compileBitwise(operator, left, right);
  if (operator === "^") return { sql: `patina_power(${operandsAs("float8")})`, type: "float8" };
  if (operator === "~" || operator === "~*") return bool(`patina_matches(${operandsAs("text")}, '${operator}')`);
  if (operator === "glob") return bool(`${globOperand(left)} GLOB ${globOperand(right)}`);
  if (operator === "||") return concatenation(concatOperand(left, right), concatOperand(right, left));
  if (operator === "->" || operator === "->>") return compileJsonAccess(operator, left, right);
  throw unsupported(`the operator ${operator}`, "Use -> and ->> for JSON, and = ANY for arrays.");
}

function compileBitwise(operator: string, left: TypedSql, right: TypedSql): TypedSql {
  const [leftSql, rightSql] = [left, right].map((side) => coerce(asNumber(side), "int8").sql);
  // `patina_bits` rejects a shift count outside 0 to 63.
  const isShift = operator === "<<" || operator === ">>";
  const checkedRightSql = isShift ? `patina_bits(${rightSql})` : rightSql;
  return { sql: `(${leftSql} ${operator} ${checkedRightSql})`, type: "int8" };
}

/** Returns an operand of GLOB as text. A number or a time gives the text of its stored value. */
function globOperand(value: TypedSql): string {
  return coerce(asStored(value), "text").sql;
}

/** Extracts a member of a JSON object or array. The type `any` stands for an untyped SQLite value. */
function compileJsonAccess(operator: "->" | "->>", left: TypedSql, right: TypedSql): TypedSql {
  const json = jsonText(coerce(left, typeOf(left) === "json" ? "json" : "text").sql);
  const key = withDefaultType(right);
  if (!["text", "int8", "any"].includes(key.type)) throw noSuchOperator(operator, left, right);
  // Without json(), SQLite's JSON functions would treat the extracted member as a plain string.
  if (operator === "->") return { sql: `json(patina_member(${json}, ${key.sql}))`, type: "json" };

  // Suppose that `meta` is {"cpus":2}. SQLite's `->>` returns the number 2, whereas PostgreSQL's returns the text '2'.
  const sqlKeepingType = `patina_member_value(${json}, ${key.sql})`;
  // Only SQLite has paths, so `meta ->> '$.cpus'` returns 2. The mark `loose` lets the result be used as a number.
  if (isPath(right.literal ?? "")) return { sql: sqlKeepingType, type: "any", loose: "number" };

  // `meta ->> 'cpus'` returns '2', but `meta ->> 'cpus' > 1` should work too. So the result offers both: `sql` gives
  // '2', and `native` gives 2. The mark "member" tells an operator that needs a number to use `native`.
  return { sql: `patina_member_text(${json}, ${key.sql})`, type: "text", loose: "member", native: sqlKeepingType };
}

/** Gives an untyped operand of `||` a type: `bytea` if the other operand has that type, and otherwise `text`. */
function concatOperand(value: TypedSql, other: TypedSql): TypedSql {
  return typeOf(value) === "unknown" && typeOf(other) === "bytea" ? coerce(value, "bytea") : withDefaultType(value);
}

function concatenation(left: TypedSql, right: TypedSql): TypedSql {
  if (left.type === "bytea" && right.type === "bytea")
    return { sql: `CAST(${left.sql} || ${right.sql} AS BLOB)`, type: "bytea" };
  return { sql: `(${castTo(left, "text").sql} || ${castTo(right, "text").sql})`, type: "text" };
}
