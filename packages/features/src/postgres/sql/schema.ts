/**
 * Tells the PostgreSQL-to-SQLite compiler which columns each table and view has, and their PostgreSQL types. A table's
 * types come from its declaration, and a view's are inferred by compiling its SQL. The results are cached until the
 * database's schema changes.
 */
import type { Database } from "@patina/sqlite";
import { foldName, quoteName } from "@patina/database/threads";
import type { Column, Table } from "../compiler/scope.ts";
import { columnsOfView } from "../compiler/statement.ts";
import { declaredType, isNumber, type SqlType } from "../values/sql-types.ts";

const COLUMNS = "SELECT name, type FROM pragma_table_xinfo(?) WHERE hidden <> 1";
const DEFINITION = `SELECT sql FROM (SELECT * FROM sqlite_temp_schema UNION ALL SELECT * FROM main.sqlite_schema)
  WHERE type = 'view' AND name = ? COLLATE NOCASE`;

export class Schema {
  readonly #db: Database;
  /** Only tables that exist are cached, so the limits on a schema's size also bound this map. */
  readonly #tables = new Map<string, Table>();
  #version: unknown;

  constructor(db: Database) {
    this.#db = db;
  }

  /** Clears the cache if the schema has changed. Call this within each query's read transaction. */
  refresh(): void {
    const version = this.#db.pragma("main.schema_version", { simple: true });
    if (version !== this.#version) this.#tables.clear();
    this.#version = version;
  }

  /** Loads every table and view into the cache, so that `cached` can find it. */
  readAll(): void {
    for (const name of this.#db.prepare<[], string>("SELECT relname FROM pg_class").pluck().all()) this.tableOf(name);
  }

  /** Looks only in the cache. SQL functions use this, because they cannot run a query of their own. */
  cached(name: string): Table | undefined {
    return this.#tables.get(foldName(name));
  }

  /**
   * Loads a table or view. Views can be nested to any depth, so this uses an explicit stack instead of recursion. If a
   * view needs another that is not loaded yet, that one is pushed, and the first is read again afterwards.
   */
  tableOf(name: string): Table | undefined {
    const stack = [name];
    const tried = new Set([name]);
    while (this.cached(name) === undefined) {
      const next = stack.at(-1);
      if (next === undefined) break;
      const unloadedDependencies: string[] = [];
      const table = this.#read(next, (dependency) => {
        const loaded = this.cached(dependency);
        if (loaded === undefined) unloadedDependencies.push(dependency);
        return loaded;
      });
      // Never push the same dependency twice, so that a cycle or a missing table cannot loop for ever.
      const dependency = unloadedDependencies.find((it) => !tried.has(it));
      if (dependency === undefined) {
        if (table !== undefined) this.#tables.set(foldName(next), table);
        stack.pop();
      } else {
        stack.push(dependency);
        tried.add(dependency);
      }
    }
    return this.cached(name);
  }

  /** Returns undefined if there is no such table or view. `tableOf` supplies the tables that a view selects from. */
  #read(name: string, tableOf: (name: string) => Table | undefined): Table | undefined {
    const declared = this.#db.prepare<[string], { name: string; type: string }>(COLUMNS).all(name);
    if (declared.length === 0) return undefined;
    const definition = this.#db.prepare<[string], string>(DEFINITION).pluck().get(name);
    const inferred = definition === undefined ? [] : columnsOfView(definition, tableOf);
    const columns = declared.map((column, i): Column => {
      // Inferred types are matched to columns by position, so they are used only if there is one for every column.
      const type = inferred.length === declared.length ? storable(inferred[i]?.type) : undefined;
      // The scale is the number of decimal places, such as the 2 in `NUMERIC(10, 2)`.
      const scale = /^(?:NUMERIC|DECIMAL) *\(\d+, *(\d\d?)\)$/i.exec(column.type)?.[1];
      // A view's column such as `meta ->> 'cpus'` is text by PostgreSQL's rules. But SQLite runs the view, and may
      // return a number, so queries must cast the column.
      const needsCast = type === "text" && declaredType(column.type) !== "text";
      return {
        name: column.name,
        needsCast,
        type: type ?? declaredType(column.type),
        scale: scale === undefined ? undefined : Number(scale),
      };
    });
    return { sql: quoteName(name), columns };
  }
}

/**
 * Keeps an inferred type only if SQLite can produce it. SQLite runs views itself, so they never return intervals or
 * arrays.
 */
function storable(type: SqlType = "any"): SqlType | undefined {
  return isNumber(type) || ["bool", "text", "bytea", "date", "timestamptz", "any"].includes(type) ? type : undefined;
}
