/**
 * Translates one expression of a parsed PostgreSQL query into SQLite's SQL, and infers its PostgreSQL type. This is the
 * compiler's central switch. It handles literals, parameters, subqueries, COLLATE, subscripts and CASE itself, and
 * delegates the other kinds.
 *
 * The result is a `TypedSql`, such as `{ sql: "1", type: "bool" }` for TRUE. A string or NULL has the type `unknown`
 * until its context gives it a type. `scope` holds the visible names. `compile` is `compileExpression` with a depth
 * limit.
 */
import { sqlStateError, unsupported } from "../refusals.ts";
import type { Case, Expression, Query } from "../syntax/tree.ts";
import { checkedNumeric } from "../values/numbers.ts";
import { isNumber, arrayItemTypeOf } from "../values/sql-types.ts";
import { fromText } from "../values/text-forms.ts";
import { compileCall } from "./calls.ts";
import { compileCast } from "./casts.ts";
import { compileColumn } from "./column-references.ts";
import { combineInCommonType } from "./common-type.ts";
import { compileInCommonType, compileBetween, compileInArray, compileInList, compileInQuery } from "./comparisons.ts";
import { compileBinary, compilePrefix } from "./operator-expressions.ts";
import { assertColumnCount, compile, type Scope, finalizeRelation } from "./scope.ts";
import { bool, coerce, condition, SCALE_MAX, withDefaultType, sqlLiteralOf, type TypedSql, typeOf } from "./typed.ts";

export function compileExpression(node: Expression, scope: Scope): TypedSql {
  switch (node.kind) {
    case "number":
      return compileNumber(node.text);
    case "string":
      return { sql: sqlLiteralOf(node.text), type: "unknown", literal: node.text };
    case "blob":
      return { sql: sqlLiteralOf(fromText(`\\x${node.text}`, "bytea")), type: "bytea" };
    case "null":
      return { sql: "NULL", type: "unknown", literal: null };
    case "boolean":
      return { sql: node.value ? "1" : "0", type: "bool" };
    case "parameter":
      return compileParameter(node.number, scope);
    case "column":
      return compileColumn(node, scope);
    case "prefix":
      return compilePrefix(node.operator, compile(node.operand, scope));
    case "binary":
      return compileBinary(node, scope);
    case "between":
      return compileBetween(node, scope);
    case "in":
      return compileInList(node.operand, node.items, scope);
    case "in-query":
      return compileInQuery(node.operand, node.query, scope);
    case "in-array":
      return compileInArray(node.operand, node.array, scope);
    case "cast":
      return compileCast(compile(node.operand, scope), node.type);
    case "collate":
      return collated(compile(node.operand, scope), node.name);
    case "subscript":
      return compileSubscript(compile(node.operand, scope), compile(node.index, scope));
    case "case":
      return compileCase(node, scope);
    case "call":
      return compileCall(node, scope);
    case "exists":
      return bool(`EXISTS (${finalizeRelation(scope.context.query(node.query, scope)).sql})`);
    case "subquery":
      return compileScalarSubquery(node.query, scope);
    default:
      throw unsupported(
        `${node.kind === "row" ? "a row" : "ARRAY"} in this place`,
        "Use it in a comparison, or with = ANY.",
      );
  }
}

function compileNumber(text: string): TypedSql {
  const isInt64 = /^(\d+|0x.*)$/.test(text) && BigInt(text) < 2n ** 63n;
  if (isInt64) return { sql: String(BigInt(text)), type: "int8" };
  const isZero = !/^[^e]*[1-9]/.test(text);
  checkedNumeric(Number(text), isZero); // Throws if the literal overflows or underflows a double.
  // The scale is the number of decimal places. It is left unknown for a literal with an exponent.
  const decimalPlaces = /^\d*\.?(\d*)$/.exec(text)?.[1]?.length;
  const hasScale = decimalPlaces !== undefined && decimalPlaces <= SCALE_MAX;
  return { sql: text, type: "numeric", scale: hasScale ? decimalPlaces : undefined };
}

function compileParameter(place: number, { context }: Scope): TypedSql {
  // All uses of a parameter share one object, so the type that is inferred at one use applies to the others.
  const shared = context.parameters[place - 1];
  if (shared !== undefined) return { sql: `:p${place}`, type: shared.type, parameter: shared };
  throw sqlStateError(
    "42P02",
    `there is no parameter $${place}`,
    "Send the values with the statement, numbered from $1.",
  );
}

function compileScalarSubquery(query: Query, scope: Scope): TypedSql {
  const { sql: querySql, columns } = finalizeRelation(scope.context.query(query, scope));
  assertColumnCount(columns.length, 1);
  const [typeOfOnlyColumn] = columns;
  // If the subquery has several rows, PostgreSQL fails, whereas SQLite takes the first row. `patina_single` therefore
  // checks the row count before it returns `c0`, the subquery's only column.
  const sql = `(SELECT patina_single(count(*), c0) FROM (${querySql}))`;
  return { ...(typeOfOnlyColumn ?? { type: "text" }), sql };
}

function collated(value: TypedSql, name: string): TypedSql {
  if (name === "default" || isNumber(typeOf(value))) return value;
  const collation = /^(c|posix)$/i.test(name) ? "binary" : name;
  if (!/^(binary|nocase|rtrim)$/i.test(collation)) throw unsupported(`the collation ${name}`, 'Use "C" or NOCASE.');
  return { sql: `(${coerce(value, "text").sql} COLLATE ${collation})`, type: "text" };
}

function compileSubscript(array: TypedSql, index: TypedSql): TypedSql {
  const type = arrayItemTypeOf(typeOf(array));
  if (type === undefined) throw unsupported(`a subscript of ${typeOf(array)}`, "Use -> for JSON.");
  // Arrays are stored as JSON, which counts from 0, whereas PostgreSQL counts from 1. An index below 1 must give NULL,
  // but SQLite would count a negative index from the array's end.
  const positiveIndexOrNull = `nullif(max(${coerce(index, "int8").sql}, 0), 0)`;
  return { sql: `(${array.sql} ->> (${positiveIndexOrNull} - 1))`, type };
}

function compileCase({ subject, branches, otherwise }: Case, scope: Scope): TypedSql {
  const whens = branches.map(({ when }) => when);
  // In `CASE WHEN a > 1`, each WHEN is a condition. In `CASE a WHEN 1`, each WHEN is compared with the subject `a`.
  const [subjectSql, ...tests] =
    subject === undefined
      ? ["", ...whens.map((when) => condition(compile(when, scope)))]
      : compileInCommonType([subject, ...whens], scope);
  const results = [...branches.map(({ result }) => result), otherwise ?? ({ kind: "null" } as const)];
  const compiledResults = results.map((result) => compile(result, scope));
  const caseSql = (resultSqls: string[]): string => {
    const branchSqls = tests.map((test, i) => `WHEN ${test} THEN ${resultSqls[i]}`);
    return `CASE ${subjectSql} ${branchSqls.join(" ")} ELSE ${resultSqls.at(-1)} END`;
  };
  return withDefaultType(combineInCommonType(compiledResults, caseSql));
}
