/**
 * Compiles binary operators, as part of translating a PostgreSQL query into SQLite's SQL. It covers arithmetic on
 * numbers and times, concatenation, pattern matching and JSON access; comparisons are in `comparisons.ts`. Where SQLite
 * behaves differently, for example on overflow or division by zero, the SQL calls a `patina_` function from
 * `sql/functions.ts` instead.
 */
import { refusal, unsupported } from "../refusals.js";
import { isPath } from "../values/json.js";
import { isNumber, isTime, type SqlType } from "../values/sql-types.js";
import { castTo, jsonText } from "./casts.js";
import { asNumber, asStored } from "./mixed-types.js";
import { bool, coerce, commonType, scaleOf, SCALE_MAX, withDefaultType, type Typed, typeOf } from "./typed.js";

export function compileOperator(operator: string, left: Typed, right: Typed): Typed {
  const both = (type: SqlType): string[] => [coerce(left, type).sql, coerce(right, type).sql];
  if (/^[-+*/%]$/.test(operator)) return arithmetic(operator, left, right);
  if (/^([&|]|<<|>>)$/.test(operator)) {
    const [one, other] = [left, right].map((side) => coerce(asNumber(side), "int8").sql);
    // For the shifts `<<` and `>>`, `patina_bits` rejects a count outside 0 to 63.
    return { sql: `(${one} ${operator} ${operator.length === 1 ? other : `patina_bits(${other})`})`, type: "int8" };
  }
  if (operator === "^") return { sql: `patina_power(${both("float8").join()})`, type: "float8" };
  if (operator === "~" || operator === "~*") return bool(`patina_matches(${both("text").join()}, '${operator}')`);
  if (operator === "glob") return bool([left, right].map((side) => coerce(asStored(side), "text").sql).join(" GLOB "));
  if (operator === "||") return concatenation(concatOperand(left, right), concatOperand(right, left));
  if (operator !== "->" && operator !== "->>") {
    throw unsupported(`the operator ${operator}`, "Use -> and ->> for JSON, and = ANY for arrays.");
  }
  const json = jsonText(coerce(left, typeOf(left) === "json" ? "json" : "text").sql);
  const key = withDefaultType(right);
  if (!["text", "int8", "any"].includes(key.type)) throw noSuchOperator(operator, left, right);
  if (operator === "->>") {
    const native = `patina_member_value(${json}, ${key.sql})`;
    // A key such as `$.a` is SQLite's syntax, so the member keeps its JSON type. Otherwise it is text, as in
    // PostgreSQL.
    if (isPath(right.literal ?? "")) return { sql: native, type: "any", loose: "number" };
    return { sql: `patina_member_text(${json}, ${key.sql})`, type: "text", loose: "member", native };
  }
  // Without json(), SQLite's JSON functions would treat the extracted member as a plain string.
  return { sql: `json(patina_member(${json}, ${key.sql}))`, type: "json" };
}

/** Gives an untyped operand of `||` a type: `bytea` if the other operand has that type, and otherwise `text`. */
function concatOperand(value: Typed, other: Typed): Typed {
  return typeOf(value) === "unknown" && typeOf(other) === "bytea" ? coerce(value, "bytea") : withDefaultType(value);
}

function concatenation(left: Typed, right: Typed): Typed {
  if (left.type === "bytea" && right.type === "bytea")
    return { sql: `CAST(${left.sql} || ${right.sql} AS BLOB)`, type: "bytea" };
  return { sql: `(${castTo(left, "text").sql} || ${castTo(right, "text").sql})`, type: "text" };
}

function arithmetic(operator: string, left: Typed, right: Typed): Typed {
  const types = [typeOf(left), typeOf(right)];
  if (types.some((type) => isTime(type) || type === "interval")) return timeArithmetic(operator, left, right);
  const [one, other] = [asNumber(left), asNumber(right)];
  return { ...numberArithmetic(operator, one, other), loose: one.loose ?? other.loose };
}

function numberArithmetic(operator: string, left: Typed, right: Typed): Typed {
  if (![left, right].map(typeOf).every((type) => isNumber(type) || ["bool", "any", "unknown"].includes(type)))
    throw noSuchOperator(operator, left, right);
  const common = commonType([left, right].map((side) => ({ type: typeOf(side) })));
  if (common === "unknown") throw noSuchOperator(operator, left, right);
  const type = common === "bool" ? "int8" : common;
  const [one, other] = [coerce(left, type), coerce(right, type)];
  const args = `'${operator}', ${one.sql}, ${other.sql}`;
  if (type === "float8") return { sql: `patina_float(${args})`, type };
  if (type === "numeric") {
    const scale = scaleAfter(operator, scaleOf(one), scaleOf(other));
    return { sql: `patina_decimal(${args}, ${scale ?? -1})`, type, scale };
  }
  const divides = operator === "/" || operator === "%";
  // Both operands are integers here unless the type is `any`. Dividing by a positive literal needs no checks.
  if (type !== "any") {
    const cannotFail = divides && /^[1-9]\d*$/.test(other.sql);
    return { sql: cannotFail ? `(${one.sql} ${operator} ${other.sql})` : `patina_integer(${args})`, type };
  }
  // The types are known only at run time, so use SQLite's own arithmetic, but still reject division by zero.
  const second = divides ? `patina_divisor(${other.sql})` : other.sql;
  return {
    sql: operator === "%" ? `mod(${one.sql}, ${second})` : `(${one.sql} ${operator} ${second})`,
    type: "float8",
  };
}

/** Returns the number of decimal places in a result, or undefined if it is not known. */
function scaleAfter(operator: string, left: number | undefined, right: number | undefined): number | undefined {
  if (left === undefined || right === undefined || operator === "/" || left + right > SCALE_MAX) return undefined;
  return operator === "*" ? left + right : Math.max(left, right);
}

function timeArithmetic(operator: string, left: Typed, right: Typed): Typed {
  const [leftType, rightType] = [typeOf(left), typeOf(right)];
  const isAdditive = operator === "+" || operator === "-";
  // Swap commutative operands, so that the cases below find the time, or else the interval, on the left.
  if (operator === "+" && isTime(rightType) && !isTime(leftType)) return timeArithmetic(operator, right, left);
  if (operator === "*" && leftType !== "interval" && rightType === "interval")
    return timeArithmetic(operator, right, left);
  if (leftType === "date" && rightType === "int8" && isAdditive) {
    return { sql: `date(${left.sql}, (${operator}${right.sql}) || ' days')`, type: "date" };
  }
  // An untyped operand is read as an interval after `+`, but as another time after `-`.
  if (isTime(leftType) && isAdditive && (rightType === "interval" || (rightType === "unknown" && operator === "+"))) {
    return shiftedBy(left, 0, `${operator}${coerce(right, "interval").sql}`);
  }
  // The difference of two dates is a number of days. For other times it is an interval, held as microseconds.
  if (operator === "-" && (isTime(leftType) || isTime(rightType))) {
    const type = commonType([left, right], true);
    const sql = `patina_elapsed(${coerce(left, type).sql}, ${coerce(right, type).sql})`;
    return type === "date"
      ? { sql: `(${sql} / 86400000000)`, type: "int8" }
      : { sql, type: "interval", isElapsed: true };
  }
  if (isTime(leftType) || isTime(rightType) || operator === "%") throw noSuchOperator(operator, left, right);
  // What remains is an interval plus or minus another, or an interval multiplied or divided by a number.
  const [first, second] = [coerce(left, "interval").sql, coerce(right, isAdditive ? "interval" : "float8").sql];
  const args = `'${operator}', ${first}, ${second}`;
  const sql = isAdditive ? `patina_integer(${args})` : `patina_cast(patina_float(${args}), 'float8', 'int8', -1)`;
  return { sql, type: "interval" };
}

export function shiftedBy(time: Typed, months: number, microsSql: string): Typed {
  const type = typeOf(time) === "date" || typeOf(time) === "timestamp" ? "timestamp" : "timestamptz";
  return { sql: `patina_shift(${coerce(time, type).sql}, ${months}, ${microsSql})`, type };
}

function noSuchOperator(operator: string, left: Typed, right: Typed): Error {
  const cause = `operator does not exist: ${typeOf(left)} ${operator} ${typeOf(right)}`;
  return refusal("42883", cause, "Cast one operand, as in value::bigint or value::timestamptz.");
}
