/**
 * Compiles the FROM clause of a PostgreSQL query into SQLite's SQL: tables, table functions, subqueries and joins.
 * Besides the SQL, it returns the typed columns (`fields`) that the rest of the SELECT can refer to.
 *
 * Every source gets a generated alias. For example, `FROM machines m` becomes `FROM "machines" AS patina_1`, and the
 * field `m.app` has the SQL `patina_1."app"`.
 */
import { foldName, quoteName } from "@patina/database/threads";
import { refusal, unsupported } from "../refusals.js";
import type { Alias, Call, Join, Source } from "../syntax/tree.js";
import { isTime, itemOf, type SqlType } from "../values/sql-types.js";
import { type From, joinSources } from "./joins.js";
import { type Column, compile, deeper, type Field, newName, type Scope, type Table, tableFrom } from "./scope.js";
import { coerce, withDefaultType, type Typed, typeOf } from "./typed.js";
import { fenced } from "./volatile.js";

/** In SQLite, a comma binds as tightly as JOIN. That would change a RIGHT or FULL join, so those get parentheses. */
export function compileFrom(sources: readonly Source[], scope: Scope): From {
  const hasRightOrFullJoin = (source: Source): boolean =>
    source.kind === "join" && (source.side === "right" || source.side === "full" || hasRightOrFullJoin(source.left));
  const fields: Field[] = [];
  const sqls = sources.map((source, i) => {
    const from = compileSource(source, { ...scope, fields });
    fields.push(...from.fields);
    return i > 0 && hasRightOrFullJoin(source) ? `(${from.sql})` : from.sql;
  });
  return { sql: sqls.length === 0 ? "" : ` FROM ${sqls.join()}`, fields };
}

/** `scope` holds the columns of the sources to the left, which only a table function may refer to. */
function compileSource(source: Source, scope: Scope): From {
  return deeper(scope, () => {
    if (source.kind === "join") return compileJoin(source, scope);
    if (source.kind === "function") return compileTableFunction(source.call, source.alias, scope);
    if (source.kind === "query") {
      const { sql, columns } = tableFrom(scope.context.query(source.query, { ...scope, fields: [] }));
      return aliased({ sql: `(${sql})`, columns }, source.alias, scope, "compiled");
    }
    const { schema = "", name, alias } = source;
    const withQuery = schema === "" ? scope.named.get(foldName(name)) : undefined;
    if (withQuery !== undefined) return aliased(withQuery, alias, scope, "compiled");
    const schemaExists = ["", "public", "pg_catalog", "information_schema", "main"].includes(schema);
    // SQLite has no such schemas, so `information_schema.tables` is a view called `information_schema_tables`.
    const table = schemaExists
      ? scope.context.tableOf(schema === "information_schema" ? `${schema}_${name}` : name)
      : undefined;
    if (table !== undefined) return aliased(table, alias, scope, "stored");
    const cause = `relation "${schema === "" ? "" : `${schema}.`}${name}" does not exist`;
    throw refusal("42P01", cause, "The tables are listed in information_schema.tables.");
  });
}

/**
 * Gives a source a unique alias. The columns of a `compiled` query are called c0, c1 and so on. A `stored` source,
 * which is a table, view or table function, has real column names and raw SQLite values.
 */
function aliased({ sql, columns }: Table, alias: Alias, scope: Scope, kind: "stored" | "compiled"): From {
  const table = newName(scope);
  const isStored = kind === "stored";
  const read = ({ name, needsCast = false, ...shape }: Column, i: number): Typed => {
    const columnSql = isStored ? `${table}.${quoteName(name)}` : `${table}.c${i}`;
    // Normalise stored times, because they come in many formats whose text does not sort chronologically.
    if (isStored && isTime(shape.type))
      return { ...shape, stored: columnSql, sql: `patina_time(${columnSql}, '${shape.type}')` };
    // A view's text column that SQLite may compute as a number is cast to text. It then behaves like a JSON `member`
    // from `->>`: it may still be mixed with numbers (it is `loose`), and `native` keeps its original value.
    if (needsCast) return { ...shape, sql: `CAST(${columnSql} AS TEXT)`, loose: "member", native: columnSql };
    // A stored text `column` may be mixed with numbers too, as in SQLite, although PostgreSQL would reject that.
    return { ...shape, sql: columnSql, loose: isStored && shape.type === "text" ? "column" : shape.loose };
  };
  const fields = columns.map((column, i) => ({
    table: alias.name,
    name: alias.columns[i] ?? column.name,
    value: read(column, i),
  }));
  return { sql: `${sql} AS ${table}`, fields };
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
  const [first, second] = args;
  const item = first === undefined ? undefined : itemOf(typeOf(first));
  if (call.name === "unnest" && item !== undefined && second === undefined)
    return oneColumnTable(`json_each(${first?.sql})`, item);
  const table = /^(json_each|json_tree|pragma_\w+)$/.test(call.name) ? scope.context.tableOf(call.name) : undefined;
  if (table !== undefined) {
    const argumentsSql = args.map((arg) => withDefaultType(arg).sql).join();
    return aliased({ ...table, sql: `${table.sql}(${argumentsSql})` }, alias, scope, "stored");
  }
  // Any other function is a scalar one, and becomes a table with a single row. `fenced` keeps SQLite from evaluating
  // a function such as `random()` again wherever the column is used.
  const { sql, type } = withDefaultType(compile(call, scope));
  return oneColumnTable(`(${fenced(`SELECT ${sql} AS value`)})`, type);
}

function compileJoin(join: Join, scope: Scope): From {
  const left = compileSource(join.left, scope);
  const right = compileSource(join.right, { ...scope, fields: [...scope.fields, ...left.fields] });
  return joinSources(join, left, right, scope);
}
