/**
 * Saves the rows that a restore would lose, because they were written after the restored checkpoint. Each row or
 * deletion becomes one line of JSON, which an operator can read, or write back with `patina salvage replay`. The old
 * database may be damaged, so everything that can be read from it is saved.
 *
 * Each origin (writer) numbers its transactions (versions). If the checkpoint has an origin's versions 1-40 and the old
 * database 1-55, the rows of 41-55 are "beyond" the checkpoint. Their writes and deletions are saved first. A deletion
 * whose record (tombstone) has been purged is not among them, and is found afterwards by comparing the two databases.
 *
 * In all functions, `path` is the old database, and `since` lists the versions that the checkpoint has.
 */
import { closeSync, fsyncSync, openSync, rmSync, writeSync } from "node:fs";
import {
  heldVersions,
  type Hlc,
  type Holdings,
  MalformedError,
  NO_HOLDING,
  originNode,
  type SqlValue,
} from "@patina/base";
import { Database, type PreparedStatement } from "@patina/sqlite";
import { moveDurably } from "@patina/system";
import { GenerationFence } from "../log/generation-fence.ts";
import { Origins } from "../log/origins.ts";
import { decodeKey } from "../rows/row-codec.ts";
import { findTombstone } from "../rows/tombstones.ts";
import { quoteName } from "../sql/tokens.ts";
import { rowsTable, type Table } from "../tables/layout.ts";
import { defaultDatabaseLimits } from "../sqlite/limits.ts";
import { purgedDeletions } from "./purged-deletions.ts";
import { extractorOf } from "./read-only-extractor.ts";
import { readableChanges } from "./readable-changes.ts";
import { type IsLost, linesOf, type OnUnreadable, readUntilError, type SalvagedRow } from "./salvaged-row.ts";
import { keyEquals } from "../rows/key-sql.ts";

export type { SalvagedRow };

/** What the new database says about a row of the old one. Both answers are false if there is no new database. */
interface RestoredRow {
  /** Whether it has the same values under any timestamp, or lacks a deleted row. */
  hasSameValues(): boolean;
  /** Whether this node has written or deleted the row since the restore. */
  wasRewrittenBy(node: string): boolean;
}

export interface SalvageOptions {
  /**
   * The path of the database that replaces the old one. Comparing the two is the only way to find deletions whose
   * tombstones were purged. An agent may be using it, so it is read only in short transactions.
   *
   * A row that both databases have with the same timestamp is not lost, and is not saved. For example, a rebuild of the
   * global index copies users' rows into the new database, under other transaction numbers.
   */
  readonly restored?: string | undefined;
  /** Tables that are left out, because their rows will be written again. */
  readonly except?: readonly string[];
  /** Selects the rows to save. */
  readonly only?: ((row: SalvagedRow, inRestored: RestoredRow) => boolean) | undefined;
  /**
   * Called for each row, transaction or table that is skipped because it cannot be read. By default, malformed data is
   * skipped, and any other error is thrown.
   */
  readonly onUnreadable?: OnUnreadable;
}

/**
 * Writes the lost rows to the file `toPath`, and returns their number. If this is interrupted, `toPath` is either
 * complete or unchanged.
 */
export function salvage(path: string, since: Holdings, toPath: string, options: SalvageOptions = {}): number {
  const part = `${toPath}.part`;
  rmSync(part, { force: true });
  const file = openSync(part, "wx", 0o600);
  try {
    const rows = writeLostRowsAndClose(path, since, file, options);
    moveDurably(part, toPath);
    return rows;
  } catch (thrown) {
    // The part may have filled the disk.
    rmSync(part, { force: true });
    throw thrown;
  }
}

/** Writes the lost rows and deletions to `file`, closes it, and returns their number. */
function writeLostRowsAndClose(path: string, since: Holdings, file: number, options: SalvageOptions): number {
  const { restored, except = [], only = () => true, onUnreadable = throwUnlessMalformed } = options;
  let restoredDb: Database | undefined;
  try {
    restoredDb = restored === undefined ? undefined : new Database(restored, { readonly: true, fileMustExist: true });
    let rows = 0;
    const hasSameValues = restoredDb && sameValuesTest(restoredDb);
    const wasRewrittenBy = restoredDb && rewrittenTest(restoredDb);
    const inRestored = (row: SalvagedRow): RestoredRow => ({
      hasSameValues: () => hasSameValues?.(row) === true,
      wasRewrittenBy: (node) => wasRewrittenBy?.(row, node) === true,
    });
    const writeLines = (candidates: readonly SalvagedRow[]): void => {
      const lines = candidates.filter((row) => !except.includes(row.table) && only(row, inRestored(row)));
      if (lines.length > 0) writeWhole(file, `${lines.map((line) => JSON.stringify(line)).join("\n")}\n`);
      rows += lines.length;
    };
    const isLost = restoredDb === undefined ? undefined : missingRowTest(restoredDb);
    forEachLostBatch(path, since, writeLines, onUnreadable, isLost);
    if (restored !== undefined) {
      const deletions = readUntilError(() => readPurgedDeletions(path, restored, onUnreadable), onUnreadable);
      for (const line of deletions) writeLines([line]);
    }
    fsyncSync(file);
    return rows;
  } finally {
    restoredDb?.close();
    closeSync(file);
  }
}

/** Returns a test for whether `db` lacks exactly this state of a row, or this deletion. */
function missingRowTest(db: Database): IsLost {
  // One cached query per table. It is undefined if `db` lacks the table or its key, so all rows count as missing.
  const lookups = new Map<Table, PreparedStatement | undefined>();
  const prepare = ({ rowsTable: name, key }: Table): PreparedStatement | undefined => {
    const columns = db.prepare("SELECT name FROM pragma_table_info(?)").pluck().all(name);
    if (!key.every((column) => columns.includes(column))) return undefined;
    return db.prepare(`SELECT 1 FROM ${quoteName(name)} WHERE ${keyEquals(key)} AND _patina_hlc = ?`);
  };
  return (table, { key, hlc, state }) => {
    const isDeletion = state === undefined;
    const keyValues = decodeKey(key, defaultDatabaseLimits.rowBytesMax);
    try {
      if (isDeletion) return findTombstone(db, table, keyValues)?.hlc !== hlc;
      if (!lookups.has(table)) lookups.set(table, prepare(table));
      return lookups.get(table)?.get(...keyValues, hlc) === undefined;
    } catch {
      // The row itself is readable, so it is saved even if `db` cannot be read, or has just dropped the table.
      return true;
    }
  };
}

/** Returns a test for whether the latest write or deletion of a row in `db` is by a given node, and of this generation. */
function rewrittenTest(db: Database): (row: SalvagedRow, node: string) => boolean {
  let known: { readonly tables: ReadonlyMap<string, Table>; readonly fence: GenerationFence } | undefined;
  return ({ table: name, values }, node) => {
    if (known === undefined) {
      const origins = new Origins(db);
      known = { tables: extractorOf(db, origins).tables, fence: new GenerationFence(db, origins) };
    }
    const table = known.tables.get(name);
    if (table === undefined) return false;
    const key = table.key.map((column) => toSqlValue(values[column] ?? null));
    const sql = `SELECT _patina_origin AS origin, _patina_hlc AS hlc FROM ${quoteName(table.rowsTable)} WHERE ${keyEquals(table.key)}`;
    const row = db.prepare<SqlValue[], { origin: bigint; hlc: Hlc }>(sql).safeIntegers(true);
    const write = row.get(...key) ?? findTombstone(db, table, key);
    if (write === undefined || write.hlc <= known.fence.floor) return false;
    const origin = db.prepare("SELECT origin FROM _patina_origins WHERE idx = ?").pluck().get(write.origin);
    return originNode(String(origin)) === node;
  };
}

function toSqlValue(value: SalvagedRow["values"][string]): SqlValue {
  return Array.isArray(value) ? Buffer.from(value) : value;
}

/** Returns a test for whether writing a saved row or deletion back would leave the values in `db` as they are. */
function sameValuesTest(db: Database): (row: SalvagedRow) => boolean {
  // One cached query per table and list of columns. It is undefined if `db` lacks any of them.
  const lookups = new Map<string, PreparedStatement | undefined>();
  const prepare = (table: string, names: readonly string[]): PreparedStatement | undefined => {
    const columns = db.prepare("SELECT name FROM pragma_table_info(?)").pluck().all(rowsTable(table));
    if (!names.every((name) => columns.includes(name))) return undefined;
    const conditions = names.map((name) => `${quoteName(name)} IS ? COLLATE BINARY`);
    return db.prepare(`SELECT 1 FROM ${quoteName(rowsTable(table))} WHERE ${conditions.join(" AND ")}`);
  };
  return ({ table, values, deleted }) => {
    const names = Object.keys(values);
    const shape = JSON.stringify([table, names]);
    if (!lookups.has(shape)) lookups.set(shape, prepare(table, names));
    const parameters = Object.values(values).map(toSqlValue);
    const isPresent = lookups.get(shape)?.get(...parameters) !== undefined;
    return isPresent !== deleted;
  };
}

/** Calls `take` with each batch of rows beyond the checkpoint. */
function forEachLostBatch(
  path: string,
  since: Holdings,
  take: (lines: readonly SalvagedRow[]) => void,
  onUnreadable: OnUnreadable = throwUnlessMalformed,
  isLost: IsLost = () => true,
): void {
  const db = new Database(path, { readonly: true, fileMustExist: true });
  try {
    db.exec("BEGIN");
    const origins = new Origins(db);
    const { extractor, tables } = extractorOf(db, origins);
    for (const [origin, holding] of origins.holdings()) {
      const versions = heldVersions(holding).subtract(heldVersions(since.get(origin) ?? NO_HOLDING));
      for (const range of versions.spans)
        for (const changes of readableChanges(extractor, origin, range, onUnreadable))
          take(changes.flatMap((change) => linesOf(change, tables, isLost, onUnreadable)));
    }
  } finally {
    db.close();
  }
}

function* readPurgedDeletions(path: string, restored: string, onUnreadable: OnUnreadable): Generator<SalvagedRow> {
  const db = new Database(path, { readonly: true, fileMustExist: true });
  try {
    yield* purgedDeletions(db, restored, onUnreadable);
  } finally {
    db.close();
  }
}

/** Even an intact database can hold malformed data, in the changes that it has quarantined. */
function throwUnlessMalformed(error: unknown): void {
  if (!(error instanceof MalformedError)) throw error;
}

/** Writes in a loop, because a nearly full disk may accept part of the text, and only fail on the next write. */
function writeWhole(file: number, text: string): void {
  const bytes = Buffer.from(text);
  for (let at = 0; at < bytes.length;) at += writeSync(file, bytes, at);
}
