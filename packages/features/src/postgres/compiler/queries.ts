/** Compiles a query: WITH, VALUES, UNION and its kin, and LIMIT. */
import { foldName } from "@patina/database/threads";
import { refusal, unsupported } from "../refusals.js";
import type { Alias, Body, Expression, Query, Source } from "../syntax/tree.js";
import { converted } from "./casts.js";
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
import { compileSelect, placeOf } from "./select.js";
import { coerce, commonShape } from "./typed.js";
import { fenced, isVolatile } from "./volatile.js";

export function compileQuery(query: Query, outer: Scope): Relation {
  return deeper(outer, () => {
    const named = new Map(outer.named);
    const scope = { ...outer, named, isFilter: false };
    const definitions = query.named.map(({ alias, query: inner }) => {
      const sql = newName(scope);
      const isRecursive = query.isRecursive || readsItself(alias.name, inner, scope);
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
      // A subquery would compute it again for each row. But a recursion may have no end other than the LIMIT of its reader.
      const isKept = isVolatile(table.sql) && (anchor === undefined || query.limit === undefined);
      return `${sql} AS ${isKept ? "MATERIALIZED " : ""}(${table.sql})`;
    });
    const { body, order } = query;
    const relation = body.kind === "select" ? compileSelect(body, order, scope) : sorted(query, scope);
    const head = definitions.length === 0 ? "" : `WITH RECURSIVE ${definitions.join()} `;
    const page = pageOf(query, scope);
    return {
      columns: relation.columns,
      sql: (types) => head + (page === "" ? fenced(relation.sql(types)) : relation.sql(types) + page),
    };
  });
}

/** SQLite needs no RECURSIVE. In PostgreSQL the name then means a table or an earlier query, so these come first. */
function readsItself(name: string, { body }: Query, { named, context }: Scope): boolean {
  if (body.kind !== "set" || body.right.kind !== "select" || named.has(foldName(name))) return false;
  const sources: Source[] = [...body.right.from];
  for (const source of sources) if (source.kind === "join") sources.push(source.left, source.right);
  return sources.some((it) => it.kind === "table" && isSameName(it.name, name)) && context.tableOf(name) === undefined;
}

/** The columns of a recursive query's first part. Later rounds may have more digits. */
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

function pageOf({ limit, offset }: Query, scope: Scope): string {
  if (limit === undefined && offset === undefined) return "";
  const count = (node: Expression | undefined, clause: string, fallback: number): string => {
    if (node === undefined) return String(fallback);
    const value = compile(node, scope);
    const { sql } =
      value.type === "numeric" || value.type === "float8" ? converted(value, "int8") : coerce(value, "int8");
    // SQLite has no OFFSET without a LIMIT, so its queries say LIMIT -1.
    return /^\d+$/.test(sql) || sql === `(${fallback})`
      ? sql
      : `coalesce(patina_rows(${sql}, '${clause}'), ${fallback})`;
  };
  return ` LIMIT ${count(limit, "LIMIT", -1)} OFFSET ${count(offset, "OFFSET", 0)}`;
}

function sorted({ body, order }: Query, scope: Scope): Relation {
  const relation = compileBody(body, scope);
  const keys = order.map(({ by, direction }) => {
    const place = placeOf(by, relation.columns);
    if (place === undefined)
      throw unsupported("this ORDER BY", "Sort by the name or the number of a column of the result.");
    return place + direction;
  });
  return { ...relation, sql: (types) => relation.sql(types) + (keys.length === 0 ? "" : ` ORDER BY ${keys.join()}`) };
}

function compileBody(body: Body, scope: Scope): Relation {
  if (body.kind === "select") return compileSelect(body, [], scope);
  if (body.kind === "query") return enclosed(compileQuery(body, scope));
  if (body.kind === "values") return compileValues(body.rows, scope);
  const [left, right] = deeper(scope, () => [compileBody(body.left, scope), compileBody(body.right, scope)] as const);
  // SQLite works from left to right, also for INTERSECT.
  const second = body.right.kind === "set" ? enclosed(right) : right;
  return {
    columns: commonColumns([left.columns, right.columns]),
    sql: (types) => `${left.sql(types)} ${body.operator} ${second.sql(types)}`,
  };
}

function enclosed(relation: Relation): Relation {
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
