/**
 * Stores _kept rows_: copies of this worker's rows that another member has deleted or overwritten. For example, the
 * region may automatically remove a host that is still running, and delete its rows. The host can later write the rows
 * back from the copies. Each copy is stored in `_patina_meta`, in the transaction that removes the row.
 */
import type { Hlc, SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { dropMeta, writeMeta } from "../tables/layout.ts";
import { encodeState } from "./state-codec.ts";
import type { StoredRow, TableRows } from "./rows.ts";

export interface KeptRow {
  /** The name of its entry in `_patina_meta`, which is a key/value table. */
  readonly id: string;
  readonly table: string;
  /** The row's encoded primary key. */
  readonly key: Uint8Array;
  /** Increases each time that the row changes its owner. */
  readonly epoch: number;
  /** When the row was last written. */
  readonly hlc: Hlc;
  /** The local number of the row's writer, or null if the row comes from a database that a restore replaced. */
  readonly origin: number | null;
  /** The encoded values of the row's other columns. */
  readonly state: Uint8Array;
}

/**
 * The SQL condition that selects the `_patina_meta` entries with the prefix `kept-row/`. (`0` is the character after
 * `/`.) Checkpoints omit these entries, which concern only one host.
 */
export const KEPT_ROWS = "key > 'kept-row/' AND key < 'kept-row0'";

/** The JSON form of a kept row. `key` and `state` are in base64. */
type Fields = [table: string, key: string, hlc: string, state: string, origin: number | null, epoch: number];

interface RowToRemove {
  /** Gives access to the row's table. */
  readonly rows: TableRows;
  /** The values of the row's primary key. `keyBytes` is their encoded form. */
  readonly key: readonly SqlValue[];
  readonly keyBytes: Uint8Array;
  /** The row, if it exists. Its `clock` describes its last write, and is missing until a new row gets a timestamp. */
  readonly stored: StoredRow | undefined;
}

/** Keeps a copy of a row that is about to be removed, if the row belongs to `worker`. */
export function keepCopyIfOwn(db: Database, worker: string, { rows, key, keyBytes, stored }: RowToRemove): void {
  if (stored?.clock === undefined || rows.workerOf(key, stored.values) !== worker) return;
  const { epoch, hlc, origin } = stored.clock;
  const state = encodeState(rows.table, stored.values);
  keepRowCopy(db, { table: rows.table.name, key: keyBytes, epoch, hlc, origin, state });
}

export function keepRowCopy(db: Database, { table, key, epoch, hlc, origin, state }: Omit<KeptRow, "id">): void {
  const fields: Fields = [table, base64(key), String(hlc), base64(state), origin, epoch];
  writeMeta(db, `kept-row/${table}/${base64(key)}/${hlc}`, JSON.stringify(fields));
}

/** Returns the next page of kept rows, in the order of their ids. Pass an empty `afterId` for the first page. */
export function keptRows(db: Database, afterId: string, rowsMax: number): KeptRow[] {
  const sql = `SELECT key, value FROM _patina_meta WHERE ${KEPT_ROWS} AND key > ? ORDER BY key LIMIT ?`;
  return (db.prepare(sql).raw().all(afterId, rowsMax) as [string, string][]).map(([id, text]) => {
    const [table, key, hlc, state, origin, epoch] = JSON.parse(text) as Fields;
    return {
      id,
      table,
      key: Buffer.from(key, "base64"),
      epoch,
      hlc: BigInt(hlc),
      origin,
      state: Buffer.from(state, "base64"),
    };
  });
}

export function forgetKept(db: Database, { id }: KeptRow): void {
  dropMeta(db, id);
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("base64");
}
