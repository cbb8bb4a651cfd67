/**
 * Compiles comparisons, IS, BETWEEN and IN, as part of translating a PostgreSQL query into SQLite's SQL. All operands
 * are first converted to a common type. Otherwise SQLite would compare them by storage class, and consider `'1'`
 * greater than `2` because text sorts after numbers.
 *
 * SQL can also compare rows, as in `(a, b) < (1, 2)`, so every operand is handled as a row, usually of one value. Each
 * value is a `TypedSql`: its SQLite SQL with its PostgreSQL type. A string literal or parameter starts as `unknown`.
 */
import { unsupported } from "../refusals.ts";
import type { Expression, Query } from "../syntax/tree.ts";
import { arrayItemTypeOf, type SqlType } from "../values/sql-types.ts";
import { commonType } from "./common-type.ts";
import { assertColumnCount, type Column, compile, type Scope } from "./scope.ts";
import { bool, coerce, condition, jsonAsText, withDefaultType, type TypedSql, typeOf } from "./typed.ts";
import { rejectIfRandom } from "./volatile.ts";

/** The form of the bounds in Grafana's time filter. Such bounds are compared as timestamps even with a text column. */
const ISO_TIMESTAMP = /^\d{4}-\d\d-\d\dT[\d:.]+Z$/;

/** JSON values without keys or formatting, which can be tested for equality by their text. */
const JSON_SCALAR = /^("[^"\\]*"|-?[\d.]+|true|false|null|\[\]|\{\})$/;

function compileRow(node: Expression, scope: Scope): TypedSql[] {
  return (node.kind === "row" ? node.items : [node]).map((item) => compile(item, scope));
}

/** Finds the common type for each position of the compared rows. A plain value counts as a row with one position. */
function commonTypesOf(rows: readonly (readonly (TypedSql | Column)[])[]): SqlType[] {
  const [first = []] = rows;
  for (const row of rows) assertColumnCount(row.length, first.length);
  return first.map((_, i) => {
    const values = rows.flatMap((row) => row[i] ?? []);
    if (values.some(({ type }) => type === "json" || arrayItemTypeOf(type) !== undefined)) {
      throw unsupported(
        "a comparison of JSON or of arrays",
        "Extract a value with ->> or a subscript, and compare that.",
      );
    }
    const type = commonType(values, "comparison");
    return type === "unknown" ? "text" : type;
  });
}

function rowSql(row: readonly TypedSql[], types: readonly SqlType[]): string {
  const sqls = row.map((value, i) => coerce(value, types[i] ?? "text").sql);
  return sqls.length === 1 ? sqls.join() : `(${sqls.join()})`;
}

/** Compiles expressions that will be compared with each other, and returns their SQL in a common type. */
export function compileInCommonType(nodes: readonly Expression[], scope: Scope, isEquality = false): string[] {
  // JSON cannot normally be compared, but equality with simple literals such as 'true' can be tested on its text.
  const isByText = isEquality && nodes.slice(1).every((node) => node.kind === "string" && JSON_SCALAR.test(node.text));
  const rows = nodes.map((node) => compileRow(node, scope).map((value) => (isByText ? jsonAsText(value) : value)));
  const types = commonTypesOf(rows);
  return rows.map((row) => rowSql(row, types));
}

export function compileIs(left: Expression, right: Expression, scope: Scope): TypedSql {
  // NOT turns any truth value into exactly 0, 1 or NULL, so `x IS TRUE` becomes `(NOT x) IS 0`.
  if (right.kind === "boolean") return bool(`(NOT ${condition(compile(left, scope))}) IS ${Number(!right.value)}`);
  if (right.kind !== "null") return bool(compileInCommonType([left, right], scope).join(" IS "));
  const value = compile(left, scope);
  // `stored` is a time column's raw value, which need not be normalised for this test.
  return bool(`${value.stored ?? value.sql} IS NULL`);
}

export function compileBetween(
  { operand, low, high }: Extract<Expression, { kind: "between" }>,
  scope: Scope,
): TypedSql {
  const rows = [operand, low, high].map((node) => compileRow(node, scope));
  const hasTimestampBounds = [low, high].every((end) => end.kind === "string" && ISO_TIMESTAMP.test(end.text));
  const types = commonTypesOf(rows).map((type) =>
    hasTimestampBounds && (type === "text" || type === "any") ? "timestamptz" : type,
  );
  const [value = "", from, to] = rows.map((row) => rowSql(row, types));
  // PostgreSQL evaluates the operand twice and SQLite only once, so a random operand would behave differently.
  return bool(`${rejectIfRandom(value, "before BETWEEN")} BETWEEN ${from} AND ${to}`);
}

export function compileInList(operand: Expression, items: readonly Expression[], scope: Scope): TypedSql {
  const [value, ...others] = compileInCommonType([operand, ...items], scope, true);
  return bool(`${value} IN (${others.join()})`);
}

export function compileInQuery(operand: Expression, query: Query, scope: Scope): TypedSql {
  const row = compileRow(operand, scope);
  const relation = scope.context.query(query, scope);
  const types = commonTypesOf([row, relation.columns]);
  return bool(`${rowSql(row, types)} IN (${relation.sql(types)})`);
}

/** Compiles `operand = ANY(node)`. At run time an array is JSON text, whose items are listed by `json_each`. */
export function compileInArray(operand: Expression, node: Expression, scope: Scope): TypedSql {
  if (node.kind === "array") return compileInList(operand, node.items, scope);
  const value = compile(operand, scope);
  const givenArray = compile(node, scope);
  const itemType = itemTypeOf(givenArray, value);
  const array = coerce(givenArray, `${itemType}[]` as SqlType);
  // In this SQL, `value` is a column of `json_each`. The unary plus removes its affinity (SQLite's preferred type).
  const item: TypedSql = { sql: "+value", type: itemType };
  const types = commonTypesOf([[value], [item]]);
  // A NULL array is replaced by `[null]`, so that the result is NULL rather than false.
  return bool(
    `${rowSql([value], types)} IN (SELECT ${rowSql([item], types)} FROM json_each(coalesce(${array.sql}, '[null]')))`,
  );
}

/** An array that has no type yet, such as `$1` or '{1,2}', takes its item type from the operand. */
function itemTypeOf(array: TypedSql, operand: TypedSql): SqlType {
  const arrayType = typeOf(array);
  if (arrayType !== "unknown") return arrayItemTypeOf(arrayType) ?? "text";
  const operandType = withDefaultType(operand).type;
  if (operandType === "any") return "text"; // The operand's type is known only at run time.
  return arrayItemTypeOf(operandType) ?? operandType;
}
