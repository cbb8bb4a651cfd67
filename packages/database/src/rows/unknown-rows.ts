/**
 * Stores replicated rows of tables that the local schema does not have, in the table `_patina_aside`. Such rows arrive
 * when another member has a newer schema. They stay in their encoded form, but are merged, included in the digest and
 * forwarded to peers like any other row. When a later schema adds the table, the rows move into it.
 */
import type { Hlc } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { HashedClock } from "./row-clock.ts";
import { SharedStatement } from "../sqlite/shared-statement.ts";

export interface UnknownRow {
  /** The time (`hlc`), the writer and the hash of the row's last write. */
  readonly clock: HashedClock;
  /** The row's encoded values. */
  readonly state: Uint8Array;
}

interface PageOptions {
  readonly after: Uint8Array | undefined;
  readonly before: Hlc | undefined;
  readonly rowsMax: number;
}

/** SQLite's greatest integer. */
const INTEGER_MAX = (1n << 63n) - 1n;

interface KeyedRow {
  readonly key: Uint8Array;
  readonly row: UnknownRow;
}

const COLUMNS = "key, epoch, hlc, origin, version, hash, state";
const READ = new SharedStatement(`SELECT ${COLUMNS} FROM _patina_aside WHERE tbl = ? AND key = ?`);
const ALL = new SharedStatement(`SELECT ${COLUMNS} FROM _patina_aside WHERE tbl = ? ORDER BY key`);
const PAGE = new SharedStatement(
  `SELECT ${COLUMNS} FROM _patina_aside WHERE tbl = ? AND key > ? AND hlc < ? ORDER BY key LIMIT ?`,
);
const ANY = new SharedStatement("SELECT 1 FROM _patina_aside WHERE tbl = ? LIMIT 1");
const PUT = new SharedStatement("INSERT OR REPLACE INTO _patina_aside VALUES (?, ?, ?, ?, ?, ?, ?, ?)");
const DROP = new SharedStatement("DELETE FROM _patina_aside WHERE tbl = ? AND key = ?");

interface Stored {
  readonly key: Buffer;
  readonly epoch: bigint;
  readonly hlc: Hlc;
  readonly origin: bigint;
  readonly version: bigint;
  readonly hash: bigint;
  readonly state: Buffer;
}

export class UnknownRows {
  /** The tables that may have unknown rows. Rows of all other tables, normally all of them, skip the lookup. */
  readonly #tables: Set<string>;

  /** Pass `tables` if another process may add unknown rows later. Those tables are then always looked up. */
  constructor(db: Database, tables?: Iterable<string>) {
    this.#tables = new Set(tables ?? (db.prepare("SELECT DISTINCT tbl FROM _patina_aside").pluck().all() as string[]));
  }

  read(db: Database, table: string, key: Uint8Array): UnknownRow | undefined {
    if (!this.#tables.has(table)) return undefined;
    const row = READ.on(db).safeIntegers(true).get(table, key) as Stored | undefined;
    return row && unknownRow(row);
  }

  put(db: Database, table: string, key: Uint8Array, { clock, state }: UnknownRow): void {
    this.#tables.add(table);
    PUT.on(db).run(table, key, clock.epoch, clock.hlc, clock.origin, clock.version, clock.hash, state);
  }

  drop(db: Database, table: string, key: Uint8Array): void {
    if (this.#tables.has(table)) DROP.on(db).run(table, key);
  }

  /** Returns a table's next rows in key order, starting after the key `after`. Only rows older than `before` count. */
  page(db: Database, table: string, { after, before, rowsMax }: PageOptions): KeyedRow[] {
    if (!this.#tables.has(table)) return [];
    const rows = PAGE.on(db)
      .safeIntegers(true)
      .all(table, after ?? Buffer.alloc(0), before ?? INTEGER_MAX, rowsMax) as Stored[];
    return rows.map((row) => ({ key: row.key, row: unknownRow(row) }));
  }

  hasAny(db: Database, table: string): boolean {
    return this.#tables.has(table) && ANY.on(db).get(table) !== undefined;
  }

  /** The names of the tables that may have unknown rows. `hasAny` says whether a table really has some. */
  tables(): string[] {
    return [...this.#tables].sort();
  }

  rows(db: Database, table: string): KeyedRow[] {
    if (!this.#tables.has(table)) return [];
    const rows = ALL.on(db).safeIntegers(true).all(table) as Stored[];
    return rows.map((row) => ({ key: row.key, row: unknownRow(row) }));
  }
}

function unknownRow({ epoch, hlc, origin, version, hash, state }: Stored): UnknownRow {
  return { clock: { epoch: Number(epoch), hlc, origin: Number(origin), version: Number(version), hash }, state };
}
