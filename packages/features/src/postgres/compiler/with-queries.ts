/**
 * Compiles one query of a WITH clause, as part of translating a PostgreSQL query into SQLite's SQL. For example,
 * `web AS (SELECT …)` becomes `patina_1 AS (SELECT …)`. Then `web` is added to `scope.named` with the generated name
 * and the column types, so that the rest of the statement can read it like a table.
 */
import { foldName } from "@patina/database/threads";
import { sqlStateError } from "../refusals.ts";
import type { Alias, Query, Source } from "../syntax/tree.ts";
import { type Column, isSameName, newTableAlias, type Scope, type Table, finalizeRelation } from "./scope.ts";
import { callsRandom } from "./volatile.ts";

export function compileWithQuery(
  { alias, query }: Query["named"][number],
  enclosingQuery: Query,
  scope: Scope & { readonly named: Map<string, Table> },
): string {
  const sqlName = newTableAlias(scope);
  const addToScope = (columns: readonly Column[]): void => {
    scope.named.set(foldName(alias.name), { sql: sqlName, columns: renamed(columns, alias) });
  };
  // A recursive query reads itself, so its columns must be known before it is compiled. They are taken from its
  // anchor, the part before UNION. In the syntax tree, a UNION has the kind "set".
  const isRecursive = enclosingQuery.isRecursive || readsItself(alias.name, query, scope);
  const anchor = isRecursive && query.body.kind === "set" ? anchorColumns(query, scope) : undefined;
  if (anchor !== undefined) addToScope(anchor);

  const table = compileAsTable(query, scope);
  if (anchor?.some(({ type }, i) => type !== table.columns[i]?.type) === true) {
    const cause = `the parts of recursive query "${alias.name}" differ in their types`;
    throw sqlStateError("42804", cause, "Cast the first part.");
  }
  addToScope(table.columns);

  // Materialise a WITH query that has random values, or a subquery would recompute it for each row. The exception
  // is a recursive query under a LIMIT, because that LIMIT may be the only thing that ends it.
  const mayEndByLimit = anchor !== undefined && enclosingQuery.limit !== undefined;
  const isMaterialised = callsRandom(table.sql) && !mayEndByLimit;
  return `${sqlName} AS ${isMaterialised ? "MATERIALIZED " : ""}(${table.sql})`;
}

function compileAsTable(query: Query, scope: Scope): Table {
  return finalizeRelation(scope.context.query(query, scope));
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
 * Returns the columns of the part before UNION. Only their names and types are kept. Their number of decimal places is
 * dropped, because each round of the recursion may add more.
 */
function anchorColumns(query: Query, scope: Scope): Column[] {
  const body = query.body.kind === "set" ? query.body.left : query.body;
  const { columns } = compileAsTable({ ...query, body, order: [] }, scope);
  return columns.map(({ name, type }) => ({ name, type }));
}

function renamed(columns: readonly Column[], alias: Alias): Column[] {
  return columns.map((column, i) => ({ ...column, name: alias.columns[i] ?? column.name }));
}
