/**
 * Each agent can keep a history of which machines ran where. This file reads what that history needs from the agent's
 * database: each machine's app, state, worker, address, weight, status and timestamp (`_patina_hlc`). Users define their own
 * tables, so the queries are generated from the current schema.
 */
import { type ChangedRow, hlcToMs, type SqlValue, valueToJson } from "@patina/base";
import { describedStateOf, weightOf, WORKER_COLUMN } from "@patina/endpoints";
import {
  encodeKey,
  keyEquals,
  keyOrder,
  keyRange,
  quoteName,
  rowsTable,
  type ReplicatedDatabase,
} from "@patina/database";
import { BatchSql } from "./batch-sql.ts";
import type { RowObservation } from "./journal.ts";

export type Row = Pick<ChangedRow, "table" | "key">;

/** The SQL for one table: its first page, the page after a key, and rows by key. */
interface Queries {
  readonly keyLength: number;
  readonly first: string;
  readonly after: string;
  readonly byKey: BatchSql;
  /** Saved fingerprints contain this text, so rewording it makes every upgraded agent scan its rows. */
  readonly shape: string;
}

/** An instance is valid for one schema, and must be replaced when the schema changes. */
export class MachineRows {
  readonly #database: ReplicatedDatabase;
  readonly #tables: ReadonlyMap<string, Queries>;
  /** Identifies the columns that are read. It changes if a new schema or configuration reinterprets the same rows. */
  readonly shape: string;

  constructor(database: ReplicatedDatabase, addressColumn: string) {
    this.#database = database;
    this.#tables = new Map(database.apps.tables().map((table) => [table, queriesOf(database, table, addressColumn)]));
    this.shape = [...this.#tables.values()].map(({ shape }) => shape).join(";");
  }

  get tables(): string[] {
    return [...this.#tables.keys()];
  }

  /**
   * Returns a text that changes whenever any machine row does, since the digests cover each row's values and timestamp.
   */
  fingerprint(): string {
    const digests = this.#database.tableDigests();
    return JSON.stringify([this.shape, this.tables.map((table) => digests[table])]);
  }

  /** When the restore that began this generation was committed, or 0 if there was none. */
  restoredAtMs(): number {
    const [[floor] = []] = this.#database.read("SELECT value FROM _patina_meta WHERE key = 'floor'");
    return hlcToMs(BigInt(String(floor ?? 0)));
  }

  count(): number {
    const countOf = (table: string): number =>
      Number(this.#database.read(`SELECT count(*) FROM ${quoteName(rowsTable(table))}`)[0]?.[0]);
    return this.tables.reduce((sum, table) => sum + countOf(table), 0);
  }

  /**
   * Reads the next page in key order, or the first page if `after` is empty. `last` is the key to continue from, or
   * undefined at the end of the table.
   */
  page(
    table: string,
    after: readonly SqlValue[],
    rowsMax: number,
  ): { observations: RowObservation[]; last: SqlValue[] | undefined } {
    const queries = this.#tables.get(table);
    if (queries === undefined) return { observations: [], last: undefined };
    const rows = this.#database.read(after.length === 0 ? queries.first : queries.after, [...after, BigInt(rowsMax)]);
    return {
      observations: rows.map((values) => observationOf(table, values.slice(CELLS), values)),
      last: rows[rowsMax - 1]?.slice(CELLS),
    };
  }

  /** Reads rows that may be deleted, in order. If the database no longer knows a deletion's time, `nowMs` is used. */
  observe(rows: readonly Row[], nowMs: number): RowObservation[] {
    const found = new Map<Row | undefined, SqlValue[]>();
    for (const [table, { byKey }] of this.#tables) {
      const wanted = rows.filter((row) => row.table === table && this.#fitsSchema(row));
      for (const { sql, params, offset } of byKey.batches(wanted.map(({ key }) => key)))
        for (const values of this.#database.read(sql, params))
          found.set(wanted[offset + Number(values[CELLS])], values);
    }
    return rows.map((row) => {
      const { table, key } = row;
      const values = found.get(row);
      if (values !== undefined) return observationOf(table, key, values);
      const stamp = this.#fitsSchema(row) ? this.#database.apps.rowTimestamp(table, key) : undefined;
      return goneAt(table, key, stamp === undefined ? nowMs : hlcToMs(stamp));
    });
  }

  /** After a schema change, the table may be gone or have a different key. Its old rows then count as deleted. */
  #fitsSchema({ table, key }: Row): boolean {
    return this.#tables.get(table)?.keyLength === key.length;
  }
}

/** The number of leading columns, which `observationOf` reads. The key or a batch position follows. */
const CELLS = 8;

function queriesOf(database: ReplicatedDatabase, table: string, addressColumn: string): Queries {
  const columns = database.columns(table);
  const names = [
    database.apps.appColumn(table),
    "state",
    database.apps.workerColumn(table, WORKER_COLUMN),
    addressColumn,
    columns.find((name) => /^(weight|Weight|WEIGHT)$/.test(name)),
    "tags",
    "meta",
  ];
  // A column that the table lacks is selected as NULL, so that every table gives the same layout.
  const cells = names.map((name = "") => (columns.includes(name) ? quoteName(name) : "NULL")).join();
  const key = database.apps.keyColumns(table);
  const from = quoteName(rowsTable(table));
  const placeholders = key.map(() => "?").join();
  // With a bare parameter as the limit, SQLite would recompile the statement on every run.
  const page = (where: string): string =>
    `SELECT _patina_hlc, ${cells}, ${key.map(quoteName).join()} FROM ${from} ${where} ORDER BY ${keyOrder(key)} LIMIT ? + 0`;
  // These names are reserved, so they cannot clash with the user's.
  const wantedColumn = (_: string, index: number): string => `_patina_key${index}`;
  const wantedKey = key.map(wantedColumn).join();
  const byKeySql = (values: string): string => `WITH _patina_wanted (_patina_position, ${wantedKey}) AS (${values})
    SELECT _patina_hlc, ${cells}, _patina_position
    FROM _patina_wanted CROSS JOIN ${from} ON ${keyEquals(key, { valueFor: wantedColumn })}`;
  return {
    keyLength: key.length,
    first: page(""),
    after: page(`WHERE ${keyRange(key, ">")}`),
    byKey: new BatchSql((position) => `${position}, ${placeholders}`, byKeySql),
    shape: `SELECT _patina_hlc, ${cells} FROM ${from} WHERE ${keyEquals(key)}`,
  };
}

function observationOf(table: string, key: readonly SqlValue[], values: readonly SqlValue[]): RowObservation {
  const [stamp, app, state, worker, address, weight, tags, meta] = values;
  const row = {
    app: textOf(app),
    state: textOf(state),
    worker: textOf(worker),
    address: textOf(address),
    weight: weightOf({ weight, tags }),
    ...describedStateOf(textOf(state), { tags, meta }),
  };
  return { table, key: encodeKey(key), id: idOf(key), atMs: hlcToMs(stamp as bigint), row };
}

function goneAt(table: string, key: readonly SqlValue[], atMs: number): RowObservation {
  return { table, key: encodeKey(key), id: idOf(key), atMs, row: undefined };
}

function idOf(key: readonly SqlValue[]): string {
  return key.map(textOf).join("/");
}

function textOf(value: SqlValue | undefined): string {
  if (typeof value === "string") return value;
  return value instanceof Uint8Array ? Buffer.from(value).toString("hex") : String(valueToJson(value ?? null) ?? "");
}
