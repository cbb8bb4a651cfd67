/**
 * Compiles the outer structure of a PostgreSQL query into SQLite's SQL: WITH clauses, VALUES, set operations such as
 * UNION, and LIMIT and OFFSET. Each SELECT inside it is compiled by `select.ts`. It is used for whole statements and
 * for subqueries.
 */
import { foldName } from "@patina/database/threads";
import { refusal, unsupported } from "../refusals.js";
import type { Alias, Body, Expression, Query, Source } from "../syntax/tree.js";
import { castTo } from "./casts.js";
import {
  assertWidth,
  type Column,
  compile,
  deeper,
  isSameName,
  newName,
  type Relation,
  type Scope,
  tableFrom,
} from "./scope.js";
import { compileSelect, resultPositionOf } from "./select.js";
import { coerce, commonShape } from "./typed.js";
import { fenced, isVolatile } from "./volatile.js";

export function compileQuery(query: Query, outer: Scope): Relation {
  return deeper(outer, () => {
    const named = new Map(outer.named);
    const scope = { ...outer, named, isFilter: false };
    const definitions = query.named.map(({ alias, query: inner }) => {
      const sql = newName(scope);
      const isRecursive = query.isRecursive || readsItself(alias.name, inner, scope);
      // A recursive query reads itself, so its columns must be known before it is compiled. They are taken from its
      // anchor, the part before UNION.
      const anchor = isRecursive && inner.body.kind === "set" ? anchorOf(inner, scope) : undefined;
      if (anchor !== undefined) named.set(foldName(alias.name), { sql, columns: renamed(anchor, alias) });
      const table = tableFrom(compileQuery(inner, scope));
      if (anchor?.some(({ type }, i) => type !== table.columns[i]?.type) === true) {
        throw refusal(
          "42804",
          `the parts of recursive query "${alias.name}" differ in their types`,
          "Cast the first part.",
        );
      }
      named.set(foldName(alias.name), { sql, columns: renamed(table.columns, alias) });
      // Materialise a WITH query that has random values, or a subquery would recompute it for each row. The exception
      // is a recursive query under a LIMIT, because that LIMIT may be the only thing that ends it.
      const isMaterialised = isVolatile(table.sql) && (anchor === undefined || query.limit === undefined);
      return `${sql} AS ${isMaterialised ? "MATERIALIZED " : ""}(${table.sql})`;
    });
    const { body, order } = query;
    const relation = body.kind === "select" ? compileSelect(body, order, scope) : sorted(query, scope);
    const withClause = definitions.length === 0 ? "" : `WITH RECURSIVE ${definitions.join()} `;
    const limitClause = limitClauseOf(query, scope);
    return {
      columns: relation.columns,
      // `fenced` keeps SQLite from duplicating random values by adding a LIMIT, so it is skipped if there already is
      // one.
      sql: (types) =>
        withClause + (limitClause === "" ? fenced(relation.sql(types)) : relation.sql(types) + limitClause),
    };
  });
}

/**
 * Detects recursion without the keyword RECURSIVE, which SQLite allows. In PostgreSQL the name would then refer to a
 * table or an earlier WITH query, so those take precedence.
 */
function readsItself(name: string, { body }: Query, { named, context }: Scope): boolean {
  if (body.kind !== "set" || body.right.kind !== "select" || named.has(foldName(name))) return false;
  const sources: Source[] = [...body.right.from];
  // This loop also visits the sources that it appends, and so flattens nested joins.
  for (const source of sources) if (source.kind === "join") sources.push(source.left, source.right);
  return sources.some((it) => it.kind === "table" && isSameName(it.name, name)) && context.tableOf(name) === undefined;
}

/**
 * Returns the columns of a recursive query's initial part. The scale is dropped, as later rounds may add decimal
 * places.
 */
function anchorOf(query: Query, scope: Scope): Column[] {
  const body = query.body.kind === "set" ? query.body.left : query.body;
  return tableFrom(compileQuery({ ...query, body, order: [] }, scope)).columns.map(({ name, type }) => ({
    name,
    type,
  }));
}

function renamed(columns: readonly Column[], alias: Alias): Column[] {
  return columns.map((column, i) => ({ ...column, name: alias.columns[i] ?? column.name }));
}

function limitClauseOf({ limit, offset }: Query, scope: Scope): string {
  if (limit === undefined && offset === undefined) return "";
  const count = (node: Expression | undefined, clause: string, fallback: number): string => {
    if (node === undefined) return String(fallback);
    const value = compile(node, scope);
    const { sql } = value.type === "numeric" || value.type === "float8" ? castTo(value, "int8") : coerce(value, "int8");
    // Accept `LIMIT -1`, which queries written for SQLite use because it has no OFFSET without a LIMIT.
    return /^\d+$/.test(sql) || sql === `(${fallback})`
      ? sql
      : `coalesce(patina_rows(${sql}, '${clause}'), ${fallback})`;
  };
  return ` LIMIT ${count(limit, "LIMIT", -1)} OFFSET ${count(offset, "OFFSET", 0)}`;
}

/** Compiles a body other than a plain SELECT, such as a UNION, whose ORDER BY can refer only to result columns. */
function sorted({ body, order }: Query, scope: Scope): Relation {
  const relation = compileBody(body, scope);
  const keys = order.map(({ by, direction }) => {
    const place = resultPositionOf(by, relation.columns);
    if (place === undefined)
      throw unsupported("this ORDER BY", "Sort by the name or the number of a column of the result.");
    return place + direction;
  });
  return { ...relation, sql: (types) => relation.sql(types) + (keys.length === 0 ? "" : ` ORDER BY ${keys.join()}`) };
}

function compileBody(body: Body, scope: Scope): Relation {
  if (body.kind === "select") return compileSelect(body, [], scope);
  if (body.kind === "query") return asSubquery(compileQuery(body, scope));
  if (body.kind === "values") return compileValues(body.rows, scope);
  const [left, right] = deeper(scope, () => [compileBody(body.left, scope), compileBody(body.right, scope)] as const);
  // SQLite evaluates set operations from left to right, so an INTERSECT on the right needs its own subquery.
  const second = body.right.kind === "set" ? asSubquery(right) : right;
  return {
    columns: commonColumns([left.columns, right.columns]),
    sql: (types) => `${left.sql(types)} ${body.operator} ${second.sql(types)}`,
  };
}

function asSubquery(relation: Relation): Relation {
  return { columns: relation.columns, sql: (types) => `SELECT * FROM (${relation.sql(types)})` };
}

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

function commonColumns(rows: readonly (readonly Column[])[]): Column[] {
  const [first = []] = rows;
  for (const row of rows) assertWidth(row.length, first.length);
  return first.map(({ name }, i) => ({ ...commonShape(rows.flatMap((row) => row[i] ?? [])), name }));
}
