/**
 * Saves the rows that a restore would lose, because they were written after the restored checkpoint. Each row or
 * deletion becomes one line of JSON, which an operator can read, or write back with `patina salvage replay`. The old
 * database is about to be replaced, so everything that can be read from it is saved.
 */
import { closeSync, fsyncSync, openSync, rmSync, writeSync } from "node:fs";
import {
  type Change,
  heldVersions,
  type Holdings,
  hlcToMs,
  holds,
  MalformedError,
  must,
  NO_HOLDING,
  type OriginId,
  type Range,
  Ranges,
  type SqlValue,
  valueToJson,
} from "@patina/base";
import { Database, type PreparedStatement } from "@patina/sqlite";
import { moveDurably } from "@patina/system";
import type { Extractor } from "../log/extract.js";
import { Origins } from "../log/origins.js";
import { decodeBody, decodeKey, decodeState, encodeKey, type RowChange } from "../rows/row-codec.js";
import { readTombstone } from "../rows/tombstones.js";
import { Quarantine } from "../log/quarantine.js";
import { horizonOf } from "../log/tombstone-collector.js";
import { quoteName } from "../sql/tokens.js";
import { RESERVED_PREFIX } from "../sql/reserved.js";
import { extractorOf } from "./delta.js";
import type { Table } from "../tables/layout.js";
import { defaultDatabaseLimits } from "../sqlite/limits.js";

/** A line of a salvage file. */
export interface SalvagedRow {
  readonly table: string;
  /** Key and values by column. Only the key for a deleted row. */
  readonly values: Readonly<Record<string, ReturnType<typeof valueToJson>>>;
  readonly deleted: boolean;
  /** The writer's node and database id, 48 hex digits. */
  readonly origin: string;
  readonly version: number;
  /** The time by the writer's clock, in ISO 8601. */
  readonly at: string;
  /** How often the row had changed its owner. Files of earlier releases lack it. */
  readonly epoch?: number;
  /**
   * Set for a deletion whose tombstone had been purged. `origin` and `version` are then those of the deleted row, and
   * `at` is the latest time at which the deletion can have happened.
   */
  readonly forgotten?: true;
}

const PART_BYTES = 1 << 20;

export interface SalvageOptions {
  /**
   * The path of the database that replaces the old one. Comparing the two is the only way to find deletions whose
   * tombstones were purged. A row that both have with the same timestamp is not saved, even if its version differs, as
   * happens when a rebuild of the index copies the users' rows.
   */
  readonly restored?: string | undefined;
  /** Tables that are left out, because their rows will be written again. */
  readonly except?: readonly string[];
  /**
   * Called for each row, transaction or table that is skipped because it cannot be read. By default, malformed data is
   * skipped, and any other error is thrown.
   */
  readonly onUnreadable?: OnUnreadable;
}

type OnUnreadable = (error: unknown) => void;

type IsLost = (table: Table, row: RowChange) => boolean;

/**
 * Writes the rows that `path` has beyond the version vector `since` to the file `toPath`, and returns their number. If
 * this is interrupted, `toPath` is either complete or unchanged.
 */
export function salvage(path: string, since: Holdings, toPath: string, options: SalvageOptions = {}): number {
  const part = `${toPath}.part`;
  rmSync(part, { force: true });
  const file = openSync(part, "wx", 0o600);
  const rows = writeBeyond(path, since, file, options);
  moveDurably(part, toPath);
  return rows;
}

/** Writes the lost rows and deletions to `file`, closes it, and returns their number. */
function writeBeyond(path: string, since: Holdings, file: number, options: SalvageOptions): number {
  const { restored, except = [], onUnreadable = throwUnlessMalformed } = options;
  let restoredDb: Database | undefined;
  try {
    restoredDb = restored === undefined ? undefined : new Database(restored, { readonly: true, fileMustExist: true });
    let rows = 0;
    const writeLines = (candidates: readonly SalvagedRow[]): void => {
      const lines = candidates.filter(({ table }) => !except.includes(table));
      if (lines.length > 0) writeWhole(file, `${lines.map((line) => JSON.stringify(line)).join("\n")}\n`);
      rows += lines.length;
    };
    forEachBeyond(path, since, writeLines, onUnreadable, restoredDb && isMissingIn(restoredDb));
    if (restored !== undefined)
      for (const line of readable(() => purgedDeletions(path, restored, onUnreadable), onUnreadable))
        writeLines([line]);
    fsyncSync(file);
    return rows;
  } finally {
    restoredDb?.close();
    closeSync(file);
  }
}

/** Even an intact database can hold malformed data, in the changes that it has quarantined. */
function throwUnlessMalformed(error: unknown): void {
  if (!(error instanceof MalformedError)) throw error;
}

/** Yields items until `read` fails. Errors of the consumer, such as a full disk, are not caught. */
function* readable<T>(read: () => Iterable<T>, onUnreadable: OnUnreadable): Generator<T> {
  try {
    yield* read();
  } catch (thrown) {
    onUnreadable(thrown);
  }
}

/** Returns a test for whether `db` lacks exactly this state of a row, or this deletion. */
function isMissingIn(db: Database): IsLost {
  // One cached query per table. It is undefined if `db` lacks the table or its key, so all rows count as missing.
  const lookups = new Map<Table, PreparedStatement | undefined>();
  const prepare = ({ rowsTable, key }: Table): PreparedStatement | undefined => {
    const columns = db.prepare("SELECT name FROM pragma_table_info(?)").pluck().all(rowsTable);
    if (!key.every((name) => columns.includes(name))) return undefined;
    const conditions = [...key.map(quoteName), "_patina_hlc"].map((column) => `${column} = ?`);
    return db.prepare(`SELECT 1 FROM ${quoteName(rowsTable)} WHERE ${conditions.join(" AND ")}`);
  };
  return (table, { key, hlc, state }) => {
    if (state === undefined) return readTombstone(db, table.name, key)?.hlc !== hlc;
    if (!lookups.has(table)) lookups.set(table, prepare(table));
    return lookups.get(table)?.get(...decodeKey(key, defaultDatabaseLimits.rowBytesMax), hlc) === undefined;
  };
}

/** Counts the rows of each table that `path` has beyond `since`. It blocks, so run it in a worker thread. */
export function countBeyond(path: string, since: Holdings): Record<string, number> {
  const counts: Record<string, number> = {};
  forEachBeyond(path, since, (lines) => {
    for (const { table } of lines) counts[table] = (counts[table] ?? 0) + 1;
  });
  return counts;
}

/** Calls `take` with each batch of rows that `path` has beyond the version vector `since`. */
function forEachBeyond(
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

/** Yields the changes of a range in batches. If a batch fails, the range is halved to isolate the damaged versions. */
function* readableChanges(
  extractor: Extractor,
  origin: OriginId,
  [first, last]: Range,
  onUnreadable: OnUnreadable,
): Generator<readonly Change[]> {
  let next = first;
  try {
    while (next <= last) {
      const { changes, empty } = extractor.extract(origin, Ranges.of(next, last), PART_BYTES, () => undefined);
      yield changes;
      next = Math.max(changes.at(-1)?.version ?? next, empty.spans.at(-1)?.[1] ?? next) + 1;
    }
  } catch (thrown) {
    if (next === last) return onUnreadable(thrown);
    const middle = next + Math.floor((last - next) / 2);
    yield* readableChanges(extractor, origin, [next, middle], onUnreadable);
    yield* readableChanges(extractor, origin, [middle + 1, last], onUnreadable);
  }
}

/**
 * Finds the deletions whose tombstones `path` has purged. These are the rows of `restored` that `path` once received,
 * but for which it now has neither a row nor a tombstone.
 */
function* purgedDeletions(path: string, restored: string, onUnreadable: OnUnreadable): Generator<SalvagedRow> {
  const db = new Database(path, { readonly: true, fileMustExist: true });
  try {
    const origins = new Origins(db);
    // The horizon is the timestamp of the latest purged tombstone, or 0 if none was ever purged.
    const horizon = horizonOf(db);
    if (horizon === 0n) return;
    const { tables } = extractorOf(db, origins);
    const quarantine = new Quarantine(db, origins);
    const at = new Date(hlcToMs(horizon)).toISOString();
    db.prepare("ATTACH ? AS restored").run(restored);
    const findUnknownRow = db.prepare("SELECT 1 FROM main._patina_aside WHERE tbl = ? AND key = ?");
    for (const { name, rowsTable, key: columns, isHidden } of tables.values()) {
      const restoredColumns = db.prepare("SELECT name FROM pragma_table_info(?, 'restored')").pluck().all(rowsTable);
      if (isHidden || name.startsWith(RESERVED_PREFIX) || !columns.every((it) => restoredColumns.includes(it)))
        continue;
      const rows = quoteName(rowsTable);
      const keyOf = (alias: string): string => columns.map((it) => `${alias}.${quoteName(it)}`).join();
      // The candidates are the rows that only `restored` has, and that are no newer than the horizon.
      const sql = `SELECT known.origin, old._patina_version, old._patina_epoch, ${keyOf("old")} FROM restored.${rows} AS old
        JOIN restored._patina_origins AS known ON known.idx = old._patina_origin
        WHERE old._patina_hlc <= ? AND NOT EXISTS (SELECT 1 FROM main.${rows} AS now WHERE (${keyOf("now")}) = (${keyOf("old")}))`;
      const missingRows = () => db.prepare(sql).raw().safeIntegers(true).iterate(horizon) as Iterable<SqlValue[]>;
      for (const [storedOrigin, storedVersion, epoch, ...key] of readable(missingRows, onUnreadable)) {
        const origin = String(storedOrigin);
        const version = Number(storedVersion);
        const keyBytes = encodeKey(key);
        // If the row's version was never applied here, its absence does not prove a deletion.
        if (!holds(origins.holding(origin), version) || quarantine.versions(origin).has(version)) continue;
        // Nothing was purged if the tombstone is still there, or if the row is stored outside its table.
        if (readTombstone(db, name, keyBytes) !== undefined || findUnknownRow.get(name, keyBytes) !== undefined)
          continue;
        const values = Object.fromEntries(columns.map((column, i) => [column, valueToJson(key[i] ?? null)]));
        yield { table: name, values, deleted: true, origin, version, at, epoch: Number(epoch), forgotten: true };
      }
    }
  } finally {
    db.close();
  }
}

/** Converts a change to lines of the file. System tables are skipped, since they describe the replaced cluster. */
function linesOf(
  { origin, version, hlc, body }: Change,
  tables: ReadonlyMap<string, Table>,
  isLost: IsLost,
  onUnreadable: OnUnreadable,
): SalvagedRow[] {
  const { transactionRowsMax, rowBytesMax } = defaultDatabaseLimits;
  const convert = (row: RowChange): SalvagedRow[] => {
    const table = tables.get(row.table);
    if (table === undefined || row.table.startsWith(RESERVED_PREFIX)) return [];
    const keyValues = decodeKey(row.key, rowBytesMax);
    if (keyValues.length !== table.key.length) throw new MalformedError(`a key that does not fit ${table.name}`);
    if (!isLost(table, row)) return [];
    const key = keyValues.map((value, i) => [must(table.key[i], "a key column"), value] as const);
    const values = row.state === undefined ? [] : valuesOf(table, row.state, rowBytesMax);
    const json = Object.fromEntries([...key, ...values].map(([name, value]) => [name, valueToJson(value)]));
    const at = new Date(hlcToMs(row.hlc)).toISOString();
    return [
      { table: row.table, values: json, deleted: row.state === undefined, origin, version, at, epoch: row.epoch },
    ];
  };
  const rows = [...readable(() => decodeBody(body, hlc, transactionRowsMax), onUnreadable)];
  return rows.flatMap((row) => [...readable(() => convert(row), onUnreadable)]);
}

function valuesOf(table: Table, state: Uint8Array, bytesMax: number): (readonly [string, SqlValue])[] {
  const decoded = decodeState(table, state, bytesMax);
  return table.values.flatMap(({ name, isHidden }, i) =>
    isHidden ? [] : [[name, decoded.values[i] ?? null] as const],
  );
}

/** Writes in a loop, because a nearly full disk may accept part of the text, and only fail on the next write. */
function writeWhole(file: number, text: string): void {
  const bytes = Buffer.from(text);
  for (let at = 0; at < bytes.length;) at += writeSync(file, bytes, at);
}
