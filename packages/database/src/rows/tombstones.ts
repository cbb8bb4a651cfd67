/**
 * Reads and writes tombstones. A tombstone keeps the timestamp of a row's deletion, so that an older write which
 * arrives later cannot bring the row back. Tombstones have a table of their own, so users' queries and indexes never
 * see them.
 */
import type { Hlc, SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { Clock } from "./row-clock.ts";
import { SharedStatement } from "../sqlite/shared-statement.ts";
import type { Table } from "../tables/layout.ts";
import { encodeKey } from "./row-codec.ts";
import { sideSpelling } from "./side-spellings.ts";

export interface Tombstone extends Clock {
  /** The app of the deleted row. */
  readonly app: string | undefined;
}

const READ = new SharedStatement(
  "SELECT epoch, hlc, origin, version, app FROM _patina_tombstones WHERE tbl = ? AND key = ?",
);
const PUT = new SharedStatement("INSERT OR REPLACE INTO _patina_tombstones VALUES (?, ?, ?, ?, ?, ?, ?)");
const DROP = new SharedStatement("DELETE FROM _patina_tombstones WHERE tbl = ? AND key = ?");

interface Stored {
  readonly epoch: bigint;
  readonly hlc: Hlc;
  readonly origin: bigint;
  readonly version: bigint;
  readonly app: string | null;
}

export function readTombstone(db: Database, table: string, key: Uint8Array): Tombstone | undefined {
  const row = READ.on(db).safeIntegers(true).get(table, key) as Stored | undefined;
  if (row === undefined) return undefined;
  const { epoch, hlc, origin, version, app } = row;
  return { epoch: Number(epoch), hlc, origin: Number(origin), version: Number(version), app: app ?? undefined };
}

/** Like `readTombstone`, but for any spelling of the key. */
export function findTombstone(db: Database, table: Table, key: readonly SqlValue[]): Tombstone | undefined {
  return readTombstone(db, table.name, sideSpelling(db, table.name, table, key)?.keyBytes ?? encodeKey(key));
}

export function putTombstone(
  db: Database,
  table: string,
  key: Uint8Array,
  { epoch, hlc, origin, version, app }: Tombstone,
): void {
  PUT.on(db).run(table, key, epoch, hlc, origin, version, app ?? null);
}

export function dropTombstone(db: Database, table: string, key: Uint8Array): void {
  DROP.on(db).run(table, key);
}
