/**
 * Compiles the FROM clause of a PostgreSQL query into SQLite's SQL: tables, table functions, subqueries and joins.
 * Besides the SQL, it returns the typed columns (`fields`) that the rest of the SELECT can refer to.
 */
import { foldName, quoteName } from "@patina/database/threads";
import { refusal, unsupported } from "../refusals.js";
import type { Alias, Call, Join, Source } from "../syntax/tree.js";
import { isTime, itemOf, type SqlType } from "../values/sql-types.js";
import {
  type Column,
  compile,
  deeper,
  type Field,
  fieldIn,
  newName,
  type Scope,
  type Table,
  tableFrom,
} from "./scope.js";
import { coerce, commonType, condition, oneOf, withDefaultType, type Typed, typeOf } from "./typed.js";
import { fenced } from "./volatile.js";

export interface From {
  readonly sql: string;
  readonly fields: readonly Field[];
}

/** `scope` holds the columns of the sources to the left, which only a table function may refer to. */
function compileSource(source: Source, scope: Scope): From {
  return deeper(scope, () => {
    if (source.kind === "join") return compileJoin(source, scope);
    if (source.kind === "function") return compileTableFunction(source.call, source.alias, scope);
    if (source.kind === "query") {
      const { sql, columns } = tableFrom(scope.context.query(source.query, { ...scope, fields: [] }));
      return aliased({ sql: `(${sql})`, columns }, source.alias, scope);
    }
    const { schema = "", name, alias } = source;
    const withQuery = schema === "" ? scope.named.get(foldName(name)) : undefined;
    if (withQuery !== undefined) return aliased(withQuery, alias, scope);
    const isKnown = ["", "public", "pg_catalog", "information_schema", "main"].includes(schema);
    // SQLite has no such schemas, so `information_schema.tables` is a view called `information_schema_tables`.
    const table = isKnown
      ? scope.context.tableOf(schema === "information_schema" ? `${schema}_${name}` : name)
      : undefined;
    if (table !== undefined) return aliased(table, alias, scope, true);
    const cause = `relation "${schema === "" ? "" : `${schema}.`}${name}" does not exist`;
    throw refusal("42P01", cause, "The tables are listed in information_schema.tables.");
  });
}

/** Gives a source a unique alias. With `isStored`, its columns have their real names instead of c0, c1 and so on. */
function aliased({ sql, columns }: Table, alias: Alias, scope: Scope, isStored = false): From {
  const table = newName(scope);
  const fields = columns.map(({ name, needsCast = false, ...shape }, i) => {
    const stored = `${table}.${isStored ? quoteName(name) : `c${i}`}`;
    // Stored text is marked `loose`, so that it may be compared with numbers as in SQLite. A view's text column that
    // SQLite may compute as a number is cast to text, and keeps its original value in `native`.
    const plain: Typed = needsCast
      ? { ...shape, sql: `CAST(${stored} AS TEXT)`, loose: "member", native: stored }
      : { ...shape, sql: stored, loose: isStored && shape.type === "text" ? "column" : shape.loose };
    // Normalise stored times, because they come in many formats whose text does not sort chronologically.
    const value: Typed =
      isStored && isTime(shape.type) ? { ...shape, stored, sql: `patina_time(${stored}, '${shape.type}')` } : plain;
    return { table: alias.name, name: alias.columns[i] ?? name, value };
  });
  return { sql: `${sql} AS ${table}`, fields };
}

function compileTableFunction(call: Call, alias: Alias, scope: Scope): From {
  const args = call.args.map((arg) => compile(arg, scope));
  // A function's alias is also the name of its only column.
  const single = (sql: string, type: SqlType): From => {
    const columns: Column[] = [{ name: "value", type }];
    return aliased({ sql, columns }, { ...alias, columns: [alias.columns[0] ?? alias.name] }, scope, true);
  };
  if (call.name === "generate_series") {
    if (!args.every((arg) => ["int8", "unknown"].includes(typeOf(arg)))) {
      throw unsupported("a series of anything but integers", "Multiply an interval by a series of integers.");
    }
    return single(`generate_series(${args.map((arg) => coerce(arg, "int8").sql).join()})`, "int8");
  }
  const [first, second] = args;
  const item = first === undefined ? undefined : itemOf(typeOf(first));
  if (call.name === "unnest" && item !== undefined && second === undefined)
    return single(`json_each(${first?.sql})`, item);
  const table = /^(json_each|json_tree|pragma_\w+)$/.test(call.name) ? scope.context.tableOf(call.name) : undefined;
  if (table !== undefined) {
    return aliased(
      { ...table, sql: `${table.sql}(${args.map((arg) => withDefaultType(arg).sql).join()})` },
      alias,
      scope,
      true,
    );
  }
  // Any other function is a scalar one, and becomes a table with a single row.
  const { sql, type } = withDefaultType(compile(call, scope));
  return single(`(${fenced(`SELECT ${sql} AS value`)})`, type);
}

function compileJoin({ side, on, using, ...sources }: Join, scope: Scope): From {
  const left = compileSource(sources.left, scope);
  const right = compileSource(sources.right, { ...scope, fields: [...scope.fields, ...left.fields] });
  const isShared = ({ name, isMerged }: Field): boolean =>
    isMerged !== true && fieldIn(right.fields, undefined, name) !== undefined;
  const names = using === "natural" ? left.fields.filter(isShared).map(({ name }) => name) : using;
  const pairs = names.map((name) => [usingColumn(left, name), usingColumn(right, name)] as const);
  // USING and NATURAL merge each pair of columns into one, whose value comes from the side that keeps all its rows.
  const merged = pairs.map(([one, other]): Field => {
    const either = oneOf([one.value, other.value], (sqls) => `coalesce(${sqls.join()})`);
    const preserved = side === "right" ? other : one;
    return { table: undefined, name: one.name, value: side === "full" ? either : preserved.value };
  });
  const pairedFields = new Set(pairs.flat());
  const fields = [
    ...merged,
    ...[...left.fields, ...right.fields].map((it) => (pairedFields.has(it) ? { ...it, isMerged: true } : it)),
  ];
  const tests = pairs.map((pair) => {
    const type = commonType(
      pair.map(({ value }) => value),
      true,
    );
    return pair.map(({ value }) => coerce(value, type).sql).join(" = ");
  });
  if (on !== undefined) tests.push(condition(compile(on, { ...scope, fields, isFilter: true })));
  const rightSql = sources.right.kind === "join" ? `(${right.sql})` : right.sql;
  return {
    sql: `${left.sql} ${side} JOIN ${rightSql}${tests.length === 0 ? "" : ` ON ${tests.join(" AND ")}`}`,
    fields,
  };
}

function usingColumn({ fields }: From, name: string): Field {
  const field = fieldIn(fields, undefined, name);
  if (field !== undefined) return field;
  throw refusal("42703", `column "${name}" of USING does not exist on both sides`, "Join with ON.");
}

/** In SQLite, a comma binds as tightly as JOIN. That would change a RIGHT or FULL join, so those get parentheses. */
export function compileFrom(sources: readonly Source[], scope: Scope): From {
  const keepsRight = (source: Source): boolean =>
    source.kind === "join" && (source.side === "right" || source.side === "full" || keepsRight(source.left));
  const fields: Field[] = [];
  const sqls = sources.map((source, i) => {
    const from = compileSource(source, { ...scope, fields });
    fields.push(...from.fields);
    return i > 0 && keepsRight(source) ? `(${from.sql})` : from.sql;
  });
  return { sql: sqls.length === 0 ? "" : ` FROM ${sqls.join()}`, fields };
}
