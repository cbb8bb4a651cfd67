/**
 * Compiles the FROM clause of a PostgreSQL query into SQLite's SQL: tables, table functions, subqueries and joins.
 * Besides the SQL, it returns the typed columns (`fields`) that the rest of the SELECT can refer to.
 *
 * Every source gets a generated alias. For example, `FROM machines m` becomes `FROM "machines" AS patina_1`, and the
 * field `m.app` has the SQL `patina_1."app"`.
 */
import { foldName, quoteName } from "@patina/database/threads";
import { sqlStateError, unsupported } from "../refusals.ts";
import type { Alias, Call, Join, Source } from "../syntax/tree.ts";
import { isTime, arrayItemTypeOf, type SqlType } from "../values/sql-types.ts";
import { type From, joinSources } from "./joins.ts";
import {
  type Column,
  compile,
  withinComplexityLimits,
  type Field,
  newTableAlias,
  type Scope,
  type Table,
  finalizeRelation,
} from "./scope.ts";
import { coerce, withDefaultType, type TypedSql, typeOf } from "./typed.ts";
import { preventInliningIfRandom } from "./volatile.ts";

/** Compiles the comma-separated sources of a FROM clause. */
export function compileFrom(sources: readonly Source[], scope: Scope): From {
  const hasRightOrFullJoin = (source: Source): boolean =>
    source.kind === "join" && (source.side === "right" || source.side === "full" || hasRightOrFullJoin(source.left));
  const fields: Field[] = [];
  const sqls = sources.map((source, i) => {
    const from = compileSource(source, { ...scope, fields });
    fields.push(...from.fields);
    // PostgreSQL reads `a, b RIGHT JOIN c` as `a, (b RIGHT JOIN c)`, whereas SQLite joins `a` and `b` first. The order
    // changes the result of a RIGHT or FULL join, so such a join gets parentheses.
    return i > 0 && hasRightOrFullJoin(source) ? `(${from.sql})` : from.sql;
  });
  return { sql: sqls.length === 0 ? "" : ` FROM ${sqls.join()}`, fields };
}

/** Compiles one source. `scope` has the columns of the sources to its left. Only a table function may use them. */
function compileSource(source: Source, scope: Scope): From {
  return withinComplexityLimits(scope, () => {
    if (source.kind === "join") return compileJoin(source, scope);
    if (source.kind === "function") return compileTableFunction(source.call, source.alias, scope);
    if (source.kind === "query") {
      const { sql, columns } = finalizeRelation(scope.context.query(source.query, { ...scope, fields: [] }));
      return aliased({ sql: `(${sql})`, columns }, source.alias, scope, "compiled");
    }
    return compileNamedTable(source.schema ?? "", source.name, source.alias, scope);
  });
}

/** Looks for a WITH query of this name, and then for a table or view. `schema` is "" for an unqualified name. */
function compileNamedTable(schema: string, name: string, alias: Alias, scope: Scope): From {
  const withQuery = schema === "" ? scope.named.get(foldName(name)) : undefined;
  if (withQuery !== undefined) return aliased(withQuery, alias, scope, "compiled");
  const schemaExists = ["", "public", "pg_catalog", "information_schema", "main"].includes(schema);
  // SQLite has no such schemas, so `information_schema.tables` is a view called `information_schema_tables`.
  const sqliteName = schema === "information_schema" ? `${schema}_${name}` : name;
  const table = schemaExists ? scope.context.tableOf(sqliteName) : undefined;
  if (table !== undefined) return aliased(table, alias, scope, "stored");
  const fullName = schema === "" ? name : `${schema}.${name}`;
  const cause = `relation "${fullName}" does not exist`;
  throw sqlStateError("42P01", cause, "The tables are listed in information_schema.tables.");
}

/**
 * Gives a source a unique alias, and lists its fields. `kind` says how to read the source's columns:
 * - "stored": a table, view or table function. Its columns have their real names, and hold raw SQLite values.
 * - "compiled": a subquery or WITH query. Its columns are called c0, c1 and so on, and are already converted.
 */
function aliased({ sql, columns }: Table, alias: Alias, scope: Scope, kind: "stored" | "compiled"): From {
  const table = newTableAlias(scope);
  const isStored = kind === "stored";
  const read = ({ name, ...column }: Column, i: number): TypedSql => {
    const sqliteName = isStored ? quoteName(name) : `c${i}`;
    return columnValue(column, `${table}.${sqliteName}`, isStored);
  };
  const fields = columns.map((column, i) => ({
    table: alias.name,
    name: alias.columns[i] ?? column.name,
    value: read(column, i),
  }));
  return { sql: `${sql} AS ${table}`, fields };
}

/**
 * Returns the expression that reads a column, with its type. Text that is marked `loose` may be mixed with numbers, as
 * in `port > 80`, which SQLite allows and PostgreSQL does not. The mark says whether the text comes from a stored
 * `column` or from a JSON `member`.
 */
function columnValue(column: Omit<Column, "name">, rawSql: string, isStored: boolean): TypedSql {
  const { needsCast = false, ...typeInfo } = column;
  if (isStored && isTime(typeInfo.type)) {
    // Times are stored in many formats, whose text does not sort chronologically. The field `sql` therefore reads the
    // time in one standard format, while the field `stored` reads it as it was written.
    return { ...typeInfo, stored: rawSql, sql: `patina_time(${rawSql}, '${typeInfo.type}')` };
  }
  if (needsCast) {
    // A view's column such as `meta ->> 'cpus'` must be text for PostgreSQL, but SQLite may compute the number 2. So
    // `sql` casts the value to '2'. `native` keeps the 2, in case the query uses the column as a number.
    return { ...typeInfo, sql: `CAST(${rawSql} AS TEXT)`, loose: "member", native: rawSql };
  }
  const isStoredText = isStored && typeInfo.type === "text";
  return { ...typeInfo, sql: rawSql, loose: isStoredText ? "column" : typeInfo.loose };
}

function compileTableFunction(call: Call, alias: Alias, scope: Scope): From {
  const args = call.args.map((arg) => compile(arg, scope));
  // A function's alias is also the name of its only column.
  const oneColumnTable = (sql: string, type: SqlType): From => {
    const columns: Column[] = [{ name: "value", type }];
    return aliased({ sql, columns }, { ...alias, columns: [alias.columns[0] ?? alias.name] }, scope, "stored");
  };
  if (call.name === "generate_series") {
    if (!args.every((arg) => ["int8", "unknown"].includes(typeOf(arg)))) {
      throw unsupported("a series of anything but integers", "Multiply an interval by a series of integers.");
    }
    return oneColumnTable(`generate_series(${args.map((arg) => coerce(arg, "int8").sql).join()})`, "int8");
  }

  // Arrays are represented as JSON, so `unnest` of a single array becomes `json_each`.
  const [first, second] = args;
  const arrayItemType = first === undefined ? undefined : arrayItemTypeOf(typeOf(first));
  if (call.name === "unnest" && arrayItemType !== undefined && second === undefined)
    return oneColumnTable(`json_each(${first?.sql})`, arrayItemType);

  // SQLite's own table functions keep their names and columns.
  const table = /^(json_each|json_tree|pragma_\w+)$/.test(call.name) ? scope.context.tableOf(call.name) : undefined;
  if (table !== undefined) {
    const argumentsSql = args.map((arg) => withDefaultType(arg).sql).join();
    return aliased({ ...table, sql: `${table.sql}(${argumentsSql})` }, alias, scope, "stored");
  }

  // Any other function is a scalar one, and becomes a table with a single row. If SQLite inlined that table, it would
  // evaluate a function such as `random()` again wherever the column is used.
  const { sql, type } = withDefaultType(compile(call, scope));
  return oneColumnTable(`(${preventInliningIfRandom(`SELECT ${sql} AS value`)})`, type);
}

function compileJoin(join: Join, scope: Scope): From {
  const left = compileSource(join.left, scope);
  const right = compileSource(join.right, { ...scope, fields: [...scope.fields, ...left.fields] });
  return joinSources(join, left, right, scope);
}
