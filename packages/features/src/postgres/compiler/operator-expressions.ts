/**
 * Translates PostgreSQL's prefix expressions (`-a`) and binary expressions (`a + b`) into SQLite's SQL. Each result is
 * a `TypedSql`: the SQL together with its PostgreSQL type. This file handles prefix operators, comparisons, AND, OR and
 * the addition of months. `compileOperator` handles the remaining binary operators.
 */
import type { Expression } from "../syntax/tree.ts";
import { isNumber, type SqlType } from "../values/sql-types.ts";
import { intervalOf } from "../values/times.ts";
import { shiftedBy } from "./arithmetic-operators.ts";
import { compileInCommonType, compileIs } from "./comparisons.ts";
import { asNumber } from "./mixed-types.ts";
import { compileOperator } from "./operators.ts";
import { compile, type Scope } from "./scope.ts";
import { bool, coerce, condition, type TypedSql, typeOf, withDefaultType } from "./typed.ts";

/** Compiles `not`, a sign, or `~` (bitwise NOT). */
export function compilePrefix(operator: string, operand: TypedSql): TypedSql {
  if (operator === "not") return bool(`NOT ${condition(operand)}`);
  const resultType = operator === "~" ? "int8" : typeAfterSign(typeOf(operand));
  // Text is accepted as a number. `loose` marks a number that came from text, and the result keeps that mark.
  const number = asNumber(operand);
  const { sql, type, scale } = coerce(number, resultType);
  return { sql: `(${operator}${sql})`, type, scale, loose: number.loose };
}

function typeAfterSign(type: SqlType): SqlType {
  return isNumber(type) || type === "interval" ? type : "float8";
}

export function compileBinary(
  { operator, left, right }: Extract<Expression, { kind: "binary" }>,
  scope: Scope,
): TypedSql {
  if (operator === "is") return compileIs(left, right, scope);
  const isEquality = operator === "=" || operator === "<>";
  if (isEquality || /^[<>]=?$/.test(operator)) {
    const operandsInCommonType = compileInCommonType([left, right], scope, isEquality);
    return bool(operandsInCommonType.join(` ${operator} `));
  }
  const first = compile(left, scope);
  if (operator === "and" || operator === "or")
    return bool(`${condition(first)} ${operator} ${condition(compile(right, scope))}`);
  const shiftedTime = tryShiftByMonths(first, operator, right);
  if (shiftedTime !== undefined) return shiftedTime;

  const second = compile(right, scope);
  // `->>` returns text, unless its key is a literal path as in `meta ->> '$.cpus'`, which may return a number. In the
  // definition of a view, it must always be text, so `withDefaultType` turns the literal into a plain text expression.
  if (scope.context.isView && operator === "->>") return compileOperator(operator, first, withDefaultType(second));
  return compileOperator(operator, first, second);
}

/**
 * Compiles `time ± interval '1 month 2 days'`, and returns undefined unless `right` is an interval literal with months.
 * Other intervals are held as microseconds, which cannot express a month, because months differ in length.
 */
function tryShiftByMonths(time: TypedSql, operator: string, right: Expression): TypedSql | undefined {
  if (operator !== "+" && operator !== "-") return undefined;
  // An interval literal is parsed as a cast of a string.
  if (right.kind !== "cast" || right.type.name !== "interval" || right.operand.kind !== "string") return undefined;
  const { months, micros } = intervalOf(right.operand.text);
  if (months === 0) return undefined;
  const signedMonths = operator === "-" ? -months : months;
  const signedMicrosSql = `${operator}(${micros})`;
  return shiftedBy(time, signedMonths, signedMicrosSql);
}
