/**
 * Records which rows each version (transaction) wrote, so that the version can be rebuilt for a peer that missed it.
 * Each version appends one entry with the keys of its rows, or several entries if there are many keys. An index on each
 * row's (origin, version) would give the same information, but every write would move an index entry to a random page,
 * which costs more than writing the row.
 *
 * A logged key is dead once a later version has overwritten its row. Readers skip dead keys, and a background sweep
 * removes them.
 *
 *   write ─► append (origin, version, keys)       read: a key is live if its row still has this version
 *   sweep: starts when dead keys may exceed a quarter of the live keys; checks all versions in batches
 *
 *   keys := (table text, count, key bytes…)…
 */
import { ByteWriter } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import { SharedStatement } from "../sqlite/shared-statement.js";
import { decodeKeys, type LoggedKey, type LogReader } from "./log-reader.js";
import type { Origins } from "./origins.js";

type LogPosition = readonly [origin: number, version: number, part: number];
type Entry = [...LogPosition, count: number, keys: Buffer];

/** A sweep starts when the dead keys may exceed this share of the live keys, plus `DEAD_MIN`. */
const DEAD_SHARE = 0.25;
const DEAD_MIN = 2000;
/** The approximate size limit of an entry. In a table WITHOUT ROWID, a longer entry would need an overflow page. */
const ENTRY_BYTES_MAX = 400;

/** Part numbers from here upwards are used by `appendMore`, for rows that arrive without the rest of their version. */
const FIRST_EXTRA_PART = 1 << 20;

const APPEND = new SharedStatement("INSERT OR REPLACE INTO _patina_log VALUES (?, ?, ?, ?, ?)");
const writer = new ByteWriter(4096);

export class ChangeLog {
  readonly #db: Database;
  readonly #origins: Origins;
  readonly #reader: LogReader;
  readonly #readEntriesAfter: PreparedStatement;
  readonly #deleteRange: PreparedStatement;
  readonly #lastPart: PreparedStatement;
  /** The number of keys in the log, both live and dead. */
  #keyCount: number;
  /**
   * The live keys at the end of the last sweep, plus the rows added since. Before the first sweep, it is an estimate.
   */
  #liveKeyCount: number;
  /** The last entry that the running sweep has checked, and how many keys it has kept. Undefined between sweeps. */
  #sweepProgress: { readonly after: LogPosition; readonly kept: number } | undefined;

  /** `db` is the connection that sweeps, and `reader` must read on it. `append` takes the connection that writes. */
  constructor(db: Database, reader: LogReader, origins: Origins) {
    this.#origins = origins;
    this.#db = db;
    this.#reader = reader;
    this.#readEntriesAfter = db
      .prepare(
        `SELECT origin, version, part, count, keys FROM _patina_log
         WHERE (origin, version, part) > (?, ?, ?) ORDER BY origin, version, part`,
      )
      .raw();
    this.#deleteRange = db.prepare(
      `DELETE FROM _patina_log
       WHERE (origin, version, part) > (?, ?, ?) AND (origin, version, part) <= (?, ?, ?)`,
    );
    this.#lastPart = db
      .prepare("SELECT coalesce(max(part), -1) FROM _patina_log WHERE origin = ? AND version = ?")
      .pluck();
    this.#keyCount = Number(db.prepare("SELECT coalesce(sum(count), 0) FROM _patina_log").pluck().get());
    this.#liveKeyCount = this.#keyCount / (1 + DEAD_SHARE);
  }

  /** Logs which rows a version wrote. Call it inside the transaction that wrote them. */
  append(db: Database, origin: number, version: number, keys: readonly LoggedKey[]): void {
    this.#appendFrom(0, db, origin, version, keys);
  }

  /**
   * Logs additional rows of a version, for example from a snapshot. They get separate part numbers, because the
   * complete version may still arrive, and its entries must not replace these.
   */
  appendMore(db: Database, origin: number, version: number, keys: readonly LoggedKey[]): void {
    if (keys.length === 0) return;
    const part = Math.max(FIRST_EXTRA_PART, Number(this.#lastPart.get(origin, version)) + 1);
    this.#appendFrom(part, db, origin, version, keys);
  }

  #appendFrom(first: number, db: Database, origin: number, version: number, keys: readonly LoggedKey[]): void {
    const append = APPEND.on(db);
    for (let part = first, at = 0; at < keys.length; part++) {
      const end = entryEnd(keys, at);
      append.run(origin, version, part, end - at, encodeKeys(keys.slice(at, end)));
      at = end;
    }
    this.#keyCount += keys.length; // After a rollback this counts too many keys, which only starts a sweep earlier.
  }

  /**
   * Records how many rows the tables have gained or lost, so that inserts, which leave no dead keys, start no sweep.
   */
  noteGrowth(rows: number): void {
    this.#liveKeyCount = Math.max(0, this.#liveKeyCount + rows);
  }

  /**
   * Returns the keys of rows that arrived in a merge and whose version is not held yet. It includes rows that have
   * since been overwritten or deleted.
   */
  unheld(): LoggedKey[] {
    const sql = `SELECT keys FROM _patina_origins AS known CROSS JOIN _patina_log AS log
      WHERE log.origin = known.idx AND log.version > known.head`;
    return (this.#db.prepare(sql).pluck().all() as Buffer[]).flatMap(decodeKeys);
  }

  /** Whether there may be enough dead keys for a sweep. */
  get isDue(): boolean {
    return this.#sweepProgress !== undefined || this.#keyCount > this.#liveKeyCount * (1 + DEAD_SHARE) + DEAD_MIN;
  }

  /**
   * Checks about `keysMax` keys, one entry at least, and drops the dead ones. Call it inside a transaction of its
   * connection.
   *
   * If any key is dead, all checked entries are deleted and written again. Entries that shrink in place would leave
   * their pages nearly empty, because SQLite merges pages only when almost nothing is left on them.
   */
  sweep(keysMax: number): void {
    const { after, kept } = this.#sweepProgress ?? { after: [-1, 0, 0], kept: 0 };
    const entries = this.#entriesAfter(after, keysMax);
    const liveKeysByEntry = entries.map(([origin, version, , , bytes]) => {
      // `unheld` needs all keys of a version that is not held yet, even the dead ones.
      if (version > this.#origins.holding(this.#origins.originOf(origin)).head) return decodeKeys(bytes);
      return decodeKeys(bytes).filter((key) => this.#reader.isCurrent(origin, version, key));
    });
    const checkedCount = entries.reduce((total, [, , , count]) => total + count, 0);
    const liveCount = liveKeysByEntry.reduce((total, { length }) => total + length, 0);
    const [origin, version, part] = entries.at(-1) ?? after;
    if (liveCount < checkedCount) {
      this.#deleteRange.run(...after, origin, version, part);
      entries.forEach((entry, i) => this.#putBack(entry, liveKeysByEntry[i] ?? []));
    }
    this.#keyCount -= checkedCount - liveCount;
    this.#sweepProgress = { after: [origin, version, part], kept: kept + liveCount };
    // A batch that is not full has reached the end of the log.
    if (checkedCount < keysMax) this.#endSweep(this.#sweepProgress.kept);
  }

  #putBack([origin, version, part]: Entry, keys: readonly LoggedKey[]): void {
    if (keys.length > 0) APPEND.on(this.#db).run(origin, version, part, keys.length, encodeKeys(keys));
  }

  #endSweep(liveCount: number): void {
    this.#liveKeyCount = liveCount;
    this.#keyCount = liveCount;
    this.#sweepProgress = undefined;
  }

  #entriesAfter(after: LogPosition, keysMax: number): Entry[] {
    const entries: Entry[] = [];
    let keys = 0;
    for (const entry of this.#readEntriesAfter.iterate(...after) as Iterable<Entry>) {
      entries.push(entry);
      const [, , , keyCount] = entry;
      keys += keyCount;
      if (keys >= keysMax) break;
    }
    return entries;
  }
}

/** The end of the entry that begins at key `start`. An entry has at least one key. */
function entryEnd(keys: readonly LoggedKey[], start: number): number {
  let bytes = 0;
  let end = start;
  do bytes += (keys[end++] as LoggedKey).key.length + 1;
  while (end < keys.length && bytes < ENTRY_BYTES_MAX);
  return end;
}

/** Encodes the keys of one entry. Consecutive keys of the same table share one copy of the table's name. */
function encodeKeys(keys: readonly LoggedKey[]): Uint8Array {
  writer.reset();
  for (let at = 0; at < keys.length;) {
    const { table } = keys[at] as LoggedKey;
    let end = at + 1;
    while (keys[end]?.table === table) end++;
    writer.text(table).varint(end - at);
    for (; at < end; at++) writer.bytes((keys[at] as LoggedKey).key);
  }
  return writer.done();
}
