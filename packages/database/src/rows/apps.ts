/**
 * Answers questions about the tables whose rows belong to apps, which the schema marks with `-- @app COLUMN`. Callers
 * use it, as `ReplicatedDatabase.apps`, to find these tables and their app and worker columns. It also computes the
 * latest timestamp of an app's rows, which the region publishes to the global index.
 */
import type { Hlc, SqlValue } from "@patina/base";
import type { Table } from "../tables/layout.ts";
import type { Schema } from "../tables/schema.ts";
import { machineTablesOf } from "../tables/schema-plan.ts";
import { quoteName } from "../sql/tokens.ts";
import { encodeKey } from "./row-codec.ts";
import type { TableRows } from "./rows.ts";
import { type QuarantineContext, quarantineReasons } from "./app-quarantine.ts";
import { keyEquals } from "./key-sql.ts";

/** The parts of the database that `Apps` reads. `engine` must not be cached, because a schema change replaces it. */
interface TablesContext extends QuarantineContext {
  readonly engine: {
    readonly schema: Schema;
    readonly tables: ReadonlyMap<string, Table>;
    readonly rows: ReadonlyMap<string, TableRows>;
  };
}

type Read = (sql: string, params: readonly SqlValue[]) => SqlValue[][];

export class Apps {
  readonly #context: TablesContext;
  readonly #read: Read;

  constructor(context: TablesContext, read: Read) {
    this.#context = context;
    this.#read = read;
  }

  tables(): string[] {
    return [...this.#context.engine.tables.values()].flatMap(({ name, appColumn }) =>
      appColumn === undefined ? [] : [name],
    );
  }

  /** Returns the app tables that hold machines: those marked `-- @machines`, or all of them if none is marked. */
  machineTables(): string[] {
    return machineTablesOf(this.#context.engine.schema);
  }

  appColumn(table: string): string | undefined {
    return this.#context.engine.tables.get(table)?.appColumn;
  }

  /** The column that names a row's worker: the owner column, or else `fallbackColumn` if the table has it. */
  workerColumn(table: string, fallbackColumn: string): string | undefined {
    const definition = this.#context.engine.tables.get(table);
    if (definition === undefined) return undefined;
    const ownerColumn = definition.values[definition.ownerIndex];
    if (ownerColumn !== undefined) return ownerColumn.name;
    return definition.writable.has(fallbackColumn) ? fallbackColumn : undefined;
  }

  keyColumns(table: string): readonly string[] {
    return this.#context.engine.tables.get(table)?.key ?? [];
  }

  /** The quarantine holds replicated changes that could not be applied. Only its first changes are searched. */
  quarantineReasons(app: string): readonly string[] {
    return quarantineReasons(this.#context, app);
  }

  hasRows(table: string, app: string): boolean {
    const { rowsTable, appColumn } = this.#context.engine.tables.get(table) ?? {};
    if (rowsTable === undefined || appColumn === undefined) return false;
    return (
      this.#read(`SELECT 1 FROM ${quoteName(rowsTable)} WHERE ${quoteName(appColumn)} = ? LIMIT 1`, [app]).length > 0
    );
  }

  /**
   * Returns the table's apps whose names equal `name` if case is ignored. An index on the app column is case-sensitive,
   * so this extends the matching prefixes one letter at a time instead of scanning the table.
   */
  spellingsOf(table: string, name: string): string[] {
    const { rowsTable, appColumn } = this.#context.engine.tables.get(table) ?? {};
    if (rowsTable === undefined || appColumn === undefined) return [];
    const column = `${quoteName(appColumn)} COLLATE BINARY`;
    const sql = `SELECT ${column} FROM ${quoteName(rowsTable)} WHERE ${column} >= ? ORDER BY 1 LIMIT 1`;
    const firstAppFrom = (prefix: string): string => String(this.#read(sql, [prefix])[0]?.[0] ?? "");
    let prefixes = [""];
    for (const letter of name.toLowerCase()) {
      const longer = new Set(prefixes.flatMap((prefix) => [prefix + letter.toUpperCase(), prefix + letter]));
      prefixes = [...longer].filter((prefix) => firstAppFrom(prefix).startsWith(prefix));
    }
    return prefixes.filter((app) => app.toLowerCase() === name.toLowerCase() && firstAppFrom(app) === app);
  }

  /** Returns when a row was last written or deleted, or undefined if there is neither a row nor a tombstone. */
  rowTimestamp(table: string, key: readonly SqlValue[]): Hlc | undefined {
    const { rowsTable = table } = this.#context.engine.tables.get(table) ?? {};
    const where = keyEquals(this.keyColumns(table));
    const keyBytes = this.#context.engine.rows.get(table)?.locate(key).keyBytes ?? encodeKey(key);
    const sql = `SELECT _patina_hlc FROM ${quoteName(rowsTable)} WHERE ${where}
      UNION ALL SELECT hlc FROM _patina_tombstones WHERE tbl = ? AND key = ?`;
    const [row] = this.#read(sql, [...key, table, keyBytes]) as [hlc: bigint | null][];
    return row?.[0] ?? undefined;
  }

  /**
   * Returns the latest timestamp of an app's rows, including deleted ones. It is 0 for a table without an app column.
   */
  latestTimestamp(table: string, app: string): Hlc {
    const { rowsTable, appColumn } = this.#context.engine.tables.get(table) ?? {};
    if (rowsTable === undefined || appColumn === undefined) return 0n;
    // `_patina_app_high` keeps the timestamps of purged tombstones, and of rows that moved to another app.
    const sql = `SELECT max(
      coalesce((SELECT max(_patina_hlc) FROM ${quoteName(rowsTable)} WHERE ${quoteName(appColumn)} = ?), 0),
      coalesce((SELECT max(hlc) FROM _patina_tombstones WHERE tbl = ? AND app = ?), 0),
      coalesce((SELECT hlc FROM _patina_app_high WHERE tbl = ? AND app = ?), 0))`;
    const [row] = this.#read(sql, [app, table, app, table, app]) as [bigint][];
    return row?.[0] ?? 0n;
  }
}
