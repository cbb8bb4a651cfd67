/**
 * Each agent can keep a history of which machines ran where. This file reads what that history needs from the agent's
 * database: each machine's app, state, worker, address and timestamp (`_patina_hlc`). Users define their own tables, so
 * the queries are generated from the current schema.
 */
import { hlcToMs, type SqlValue, valueToJson } from "@patina/base";
import { WORKER_COLUMN } from "@patina/endpoints";
import { encodeKey, quoteName, rowsTable, type ReplicatedDatabase } from "@patina/database";
import type { RowObservation } from "./journal.js";

/** The SQL for one table: its first page, the page after a key, and one row by key. */
interface Queries {
  readonly keyLength: number;
  readonly first: string;
  readonly after: string;
  readonly one: string;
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
    this.shape = [...this.#tables.values()].map(({ one }) => one).join(";");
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

  /** Reads one row, which may be deleted. If the database no longer knows the deletion's time, `nowMs` is used. */
  observe(table: string, key: readonly SqlValue[], nowMs: number): RowObservation {
    const queries = this.#tables.get(table);
    // After a schema change, the table may be gone or have a different key. Its old rows then count as deleted.
    if (queries?.keyLength !== key.length) return goneAt(table, key, nowMs);
    const [values] = this.#database.read(queries.one, key);
    if (values !== undefined) return observationOf(table, key, values);
    const stamp = this.#database.apps.rowTimestamp(table, key);
    return goneAt(table, key, stamp === undefined ? nowMs : hlcToMs(stamp));
  }
}

/** The number of selected columns: timestamp, app, state, worker and address. In a page, the key's columns follow. */
const CELLS = 5;

function queriesOf(database: ReplicatedDatabase, table: string, addressColumn: string): Queries {
  const columns = database.columns(table);
  const names = [
    database.apps.appColumn(table),
    "state",
    database.apps.workerColumn(table, WORKER_COLUMN),
    addressColumn,
  ];
  // A column that the table lacks is selected as NULL, so that every table gives the same layout.
  const cells = names.map((name = "") => (columns.includes(name) ? quoteName(name) : "NULL")).join();
  const key = database.apps.keyColumns(table).map(quoteName);
  const from = quoteName(rowsTable(table));
  const placeholders = key.map(() => "?").join();
  const page = (where: string): string =>
    `SELECT _patina_hlc, ${cells}, ${key.join()} FROM ${from} ${where} ORDER BY ${key.join()} LIMIT ?`;
  return {
    keyLength: key.length,
    first: page(""),
    after: page(`WHERE (${key.join()}) > (${placeholders})`),
    one: `SELECT _patina_hlc, ${cells} FROM ${from} WHERE (${key.join()}) = (${placeholders})`,
  };
}

function observationOf(table: string, key: readonly SqlValue[], values: readonly SqlValue[]): RowObservation {
  const [stamp, app, state, worker, address] = values;
  const row = { app: textOf(app), state: textOf(state), worker: textOf(worker), address: textOf(address) };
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
