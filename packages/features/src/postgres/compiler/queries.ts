/**
 * Compiles the outer structure of a PostgreSQL query into SQLite's SQL: WITH clauses, VALUES, set operations such as
 * UNION, and LIMIT and OFFSET. Each SELECT inside it is compiled by `select.ts`. It is used for whole statements and
 * for subqueries.
 *
 * The result is a `Relation`: the columns, and a function that writes the SQL once their final types are known. For
 * example, in `SELECT '1' UNION SELECT 2`, the left side learns only from the right side that it returns an integer.
 */
import { unsupported } from "../refusals.ts";
import type { Body, Expression, Query } from "../syntax/tree.ts";
import { castTo } from "./casts.ts";
import { commonShape } from "./common-type.ts";
import { assertColumnCount, type Column, compile, withinComplexityLimits, type Relation, type Scope } from "./scope.ts";
import { compileSelect, resultPositionOf } from "./select.ts";
import { coerce } from "./typed.ts";
import { preventInliningIfRandom } from "./volatile.ts";
import { compileWithQuery } from "./with-queries.ts";

const NO_LIMIT = -1;

export function compileQuery(query: Query, outer: Scope): Relation {
  return withinComplexityLimits(outer, () => {
    const visibleWithQueries = new Map(outer.named);
    // `isFilter` is true inside a WHERE or ON condition. Reset it, so that a subquery does not inherit it.
    const scope = { ...outer, named: visibleWithQueries, isFilter: false };
    // Each WITH query adds itself to `visibleWithQueries`, so that later ones and the body can read it.
    const definitions = query.named.map((withQuery) => compileWithQuery(withQuery, query, scope));
    const { body, order } = query;
    const relation = body.kind === "select" ? compileSelect(body, order, scope) : compileSortedBody(query, scope);
    // RECURSIVE has no effect on queries that do not read themselves, so it is always written.
    const withClause = definitions.length === 0 ? "" : `WITH RECURSIVE ${definitions.join()} `;
    const limitClause = limitClauseOf(query, scope);
    return {
      columns: relation.columns,
      // SQLite may inline a subquery, and then evaluates the subquery's `random()` at every use. A LIMIT prevents the
      // inlining, so a query that calls `random()` and has no LIMIT of its own gets a dummy LIMIT.
      sql: (types) =>
        withClause +
        (limitClause === "" ? preventInliningIfRandom(relation.sql(types)) : relation.sql(types) + limitClause),
    };
  });
}

function limitClauseOf({ limit, offset }: Query, scope: Scope): string {
  if (limit === undefined && offset === undefined) return "";
  const limitSql = rowCountSql(limit, "LIMIT", scope);
  const offsetSql = rowCountSql(offset, "OFFSET", scope);
  return ` LIMIT ${limitSql} OFFSET ${offsetSql}`;
}

function rowCountSql(node: Expression | undefined, clause: "LIMIT" | "OFFSET", scope: Scope): string {
  const countIfOmitted = clause === "LIMIT" ? NO_LIMIT : 0;
  if (node === undefined) return String(countIfOmitted);
  const value = compile(node, scope);
  const needsRounding = value.type === "numeric" || value.type === "float8";
  const { sql } = needsRounding ? castTo(value, "int8") : coerce(value, "int8");
  const isUnsignedLiteral = /^\d+$/.test(sql);
  // One negative count is allowed: `LIMIT -1`, which arrives here as `(-1)`. Queries written for SQLite use it to mean
  // "no limit", because SQLite has no OFFSET without a LIMIT.
  const isSameAsOmitted = sql === `(${countIfOmitted})`;
  if (isUnsignedLiteral || isSameAsOmitted) return sql;
  // `patina_rows` rejects a negative count at run time. NULL is the same as leaving the clause out.
  return `coalesce(patina_rows(${sql}, '${clause}'), ${countIfOmitted})`;
}

/** Compiles a body other than a plain SELECT, such as a UNION, whose ORDER BY can refer only to result columns. */
function compileSortedBody({ body, order }: Query, scope: Scope): Relation {
  const relation = compileBody(body, scope);
  const keys = order.map(({ by, direction }) => {
    const columnNumber = resultPositionOf(by, relation.columns);
    if (columnNumber === undefined)
      throw unsupported("this ORDER BY", "Sort by the name or the number of a column of the result.");
    return `${columnNumber}${direction}`;
  });
  return { ...relation, sql: (types) => relation.sql(types) + (keys.length === 0 ? "" : ` ORDER BY ${keys.join()}`) };
}

function compileBody(body: Body, scope: Scope): Relation {
  if (body.kind === "select") return compileSelect(body, [], scope);
  if (body.kind === "query") return asSubquery(compileQuery(body, scope));
  if (body.kind === "values") return compileValues(body.rows, scope);
  // The remaining kind, "set", is a UNION, INTERSECT or EXCEPT.
  const [left, right] = withinComplexityLimits(
    scope,
    () => [compileBody(body.left, scope), compileBody(body.right, scope)] as const,
  );
  // In `a UNION b INTERSECT c`, PostgreSQL evaluates the INTERSECT first, whereas SQLite goes from left to right. A set
  // operation on the right therefore becomes a subquery.
  const rightOperand = body.right.kind === "set" ? asSubquery(right) : right;
  return {
    columns: commonColumns([left.columns, right.columns]),
    sql: (types) => `${left.sql(types)} ${body.operator} ${rightOperand.sql(types)}`,
  };
}

function asSubquery(relation: Relation): Relation {
  return { columns: relation.columns, sql: (types) => `SELECT * FROM (${relation.sql(types)})` };
}

/** Compiles VALUES. SQLite's columns column1, column2, … are renamed to c0, c1, …, as in every `Relation`. */
function compileValues(nodes: readonly (readonly Expression[])[], scope: Scope): Relation {
  const rows = nodes.map((row) => row.map((node, i) => ({ ...compile(node, scope), name: `column${i + 1}` })));
  return {
    columns: commonColumns(rows),
    sql: (types) => {
      const values = rows.map((row) => `(${row.map((value, i) => coerce(value, types[i] ?? "text").sql).join()})`);
      return `SELECT ${types.map((_, i) => `column${i + 1} AS c${i}`).join()} FROM (VALUES ${values.join()})`;
    },
  };
}

/** Returns the result's columns. Each column gets its name from the first row, and a type that fits all rows. */
function commonColumns(rows: readonly (readonly Column[])[]): Column[] {
  const [first = []] = rows;
  for (const row of rows) assertColumnCount(row.length, first.length);
  return first.map(({ name }, i) => ({ ...commonShape(rows.flatMap((row) => row[i] ?? [])), name }));
}
