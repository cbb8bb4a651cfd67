/**
 * Compiles `+`, `-`, `*`, `/` and `%` on numbers, times and intervals, as part of translating a PostgreSQL query into
 * SQLite's SQL. SQLite reports neither overflow nor division by zero, so most operators become calls of checked
 * functions. For example, `a + b` on integers becomes `patina_integer('+', a, b)`.
 *
 * A `TypedSql` is a compiled expression: its SQLite SQL with its PostgreSQL type. The type `unknown` belongs to a
 * literal or parameter that takes its type from its context, and `any` to a value whose type is known only at run time.
 */
import { sqlStateError } from "../refusals.ts";
import { isNumber, isTime, type SqlType } from "../values/sql-types.ts";
import { commonType } from "./common-type.ts";
import { asNumber } from "./mixed-types.ts";
import { coerce, scaleOf, SCALE_MAX, type TypedSql, typeOf } from "./typed.ts";

/** Tells `patina_decimal` that the result's scale, its number of decimal places, is unknown. */
const UNKNOWN_SCALE = -1;
const MICROS_PER_DAY = 86_400_000_000;

export function compileArithmetic(operator: string, left: TypedSql, right: TypedSql): TypedSql {
  const types = [typeOf(left), typeOf(right)];
  if (types.some((type) => isTime(type) || type === "interval")) return timeArithmetic(operator, left, right);
  // As in SQLite, text may be used as a number. `loose` marks a result that was computed from such text.
  const [one, other] = [asNumber(left), asNumber(right)];
  return { ...numberArithmetic(operator, one, other), loose: one.loose ?? other.loose };
}

function numberArithmetic(operator: string, left: TypedSql, right: TypedSql): TypedSql {
  const mayBeNumber = (type: SqlType): boolean => isNumber(type) || ["bool", "any", "unknown"].includes(type);
  if (!mayBeNumber(typeOf(left)) || !mayBeNumber(typeOf(right))) throw noSuchOperator(operator, left, right);
  const common = commonType([left, right].map((side) => ({ type: typeOf(side) })));
  if (common === "unknown") throw noSuchOperator(operator, left, right);
  const type = common === "bool" ? "int8" : common;
  const [one, other] = [coerce(left, type), coerce(right, type)];
  const args = `'${operator}', ${one.sql}, ${other.sql}`;
  if (type === "float8") return { sql: `patina_float(${args})`, type };
  if (type === "numeric") {
    const scale = scaleAfter(operator, scaleOf(one), scaleOf(other));
    return { sql: `patina_decimal(${args}, ${scale ?? UNKNOWN_SCALE})`, type, scale };
  }
  const divides = operator === "/" || operator === "%";
  // With `float8` and `numeric` handled, every type but `any` is an integer. Dividing by a positive literal can neither
  // overflow nor divide by zero, so it needs no checked function.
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

function timeArithmetic(operator: string, left: TypedSql, right: TypedSql): TypedSql {
  const [leftType, rightType] = [typeOf(left), typeOf(right)];
  const isAdditive = operator === "+" || operator === "-";
  // Rewrite `interval + time` as `time + interval`, and `2 * interval` as `interval * 2`, to save cases below.
  if (operator === "+" && isTime(rightType) && !isTime(leftType)) return timeArithmetic(operator, right, left);
  if (operator === "*" && leftType !== "interval" && rightType === "interval")
    return timeArithmetic(operator, right, left);
  // A date plus or minus a number of days, as in `current_date - 7`.
  if (leftType === "date" && rightType === "int8" && isAdditive) {
    return { sql: `date(${left.sql}, (${operator}${right.sql}) || ' days')`, type: "date" };
  }
  // A time plus or minus an interval. A quoted literal counts as an interval only after `+`, as in `now() + '1 hour'`.
  const isRightInterval = rightType === "interval" || (rightType === "unknown" && operator === "+");
  if (isTime(leftType) && isAdditive && isRightInterval) {
    return shiftedBy(left, 0, `${operator}${coerce(right, "interval").sql}`);
  }
  // A time minus a time, as in `now() - '2026-01-01'`. Two dates give a number of days. Other times give an interval in
  // microseconds, marked `isElapsed` so that it may be returned to clients.
  if (operator === "-" && (isTime(leftType) || isTime(rightType))) {
    const type = commonType([left, right], "comparison");
    const sql = `patina_elapsed(${coerce(left, type).sql}, ${coerce(right, type).sql})`;
    return type === "date"
      ? { sql: `(${sql} / ${MICROS_PER_DAY})`, type: "int8" }
      : { sql, type: "interval", isElapsed: true };
  }
  if (isTime(leftType) || isTime(rightType) || operator === "%") throw noSuchOperator(operator, left, right);
  // An interval plus or minus an interval, or an interval multiplied or divided by a number. A product or quotient is
  // computed as a float, and cast back to whole microseconds. The -1 is `UNKNOWN_SCALE`.
  const [first, second] = [coerce(left, "interval").sql, coerce(right, isAdditive ? "interval" : "float8").sql];
  const args = `'${operator}', ${first}, ${second}`;
  const sql = isAdditive ? `patina_integer(${args})` : `patina_cast(patina_float(${args}), 'float8', 'int8', -1)`;
  return { sql, type: "interval" };
}

/** Compiles the addition of months and microseconds to a time. A date becomes a timestamp. */
export function shiftedBy(time: TypedSql, months: number, microsSql: string): TypedSql {
  const type = typeOf(time) === "date" || typeOf(time) === "timestamp" ? "timestamp" : "timestamptz";
  return { sql: `patina_shift(${coerce(time, type).sql}, ${months}, ${microsSql})`, type };
}

export function noSuchOperator(operator: string, left: TypedSql, right: TypedSql): Error {
  const cause = `operator does not exist: ${typeOf(left)} ${operator} ${typeOf(right)}`;
  return sqlStateError("42883", cause, "Cast one operand, as in value::bigint or value::timestamptz.");
}
