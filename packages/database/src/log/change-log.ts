/**
 * Records which rows each version (transaction) wrote, so that the version can be rebuilt for a peer that missed it.
 * Each origin (writer) numbers its own versions. A version appends one entry with the keys of its rows, or several if
 * there are many keys. An index on each row's (origin, version) would give the same information, but every write would
 * move an index entry to a random page, which costs more than writing the row.
 *
 * A logged key is dead once a later version has overwritten its row. Readers skip dead keys, and a background sweep
 * removes them. This class estimates their number to decide when a sweep is due. With 100,000 live keys, for example,
 * a sweep starts once the log has more than 127,000 keys.
 *
 * Rowids would be smaller than keys, but a table WITHOUT ROWID has none, and SQLite may reuse a rowid.
 */
import type { Database } from "@patina/sqlite";
import { decodeKeys, type LoggedKey, type LogReader } from "./log-reader.ts";
import type { Origins } from "./origins.ts";
import { logPartialVersion, writeEntries } from "./log-entries.ts";
import { LogSweep } from "./log-sweep.ts";

/** A sweep starts when the dead keys may exceed this share of the live keys, plus `DEAD_MIN`. */
const DEAD_SHARE = 0.25;
const DEAD_MIN = 2000;

/** The entries of one version are numbered, and are called its parts. */
const FIRST_PART = 0;

export class ChangeLog {
  readonly #db: Database;
  readonly #sweep: LogSweep;
  /** The number of keys in the log, both live and dead. */
  #keyCount: number;
  /**
   * The live keys at the end of the last sweep, plus the rows added since. Before the first sweep, it is an estimate.
   */
  #liveKeyCount: number;

  /** `db` is the connection that sweeps, and `reader` must read on it. `append` takes the connection that writes. */
  constructor(db: Database, reader: LogReader, origins: Origins) {
    this.#db = db;
    this.#sweep = new LogSweep(db, reader, origins);
    this.#keyCount = Number(db.prepare("SELECT coalesce(sum(count), 0) FROM _patina_log").pluck().get());
    // Only a sweep can count the live keys. Until then, assume that the log has its full share of dead keys.
    this.#liveKeyCount = this.#keyCount / (1 + DEAD_SHARE);
  }

  /** Logs which rows a version wrote. Call it inside the transaction that wrote them. */
  append(db: Database, origin: number, version: number, keys: readonly LoggedKey[]): void {
    writeEntries(db, origin, version, FIRST_PART, keys);
    this.#keyCount += keys.length; // After a rollback this counts too many keys, which only starts a sweep earlier.
  }

  /** Logs only some rows of a version, as a peer's snapshot delivers them. */
  appendPartialVersion(db: Database, origin: number, version: number, keys: readonly LoggedKey[]): void {
    logPartialVersion(db, origin, version, keys);
    this.#keyCount += keys.length;
  }

  /**
   * Records how many rows the tables have gained or lost, so that inserts, which leave no dead keys, start no sweep.
   */
  noteGrowth(rows: number): void {
    this.#liveKeyCount = Math.max(0, this.#liveKeyCount + rows);
  }

  /**
   * Returns the keys, live or dead, that are logged under versions which this replica has not received in full. They
   * arise when it copies a peer's snapshot: rows are logged as they arrive, but the latest version received from each
   * origin (its `head`) advances only when the copy is finished.
   */
  keysOfIncompleteVersions(): LoggedKey[] {
    const sql = `SELECT keys FROM _patina_origins AS known CROSS JOIN _patina_log AS log
      WHERE log.origin = known.idx AND log.version > known.head`;
    return (this.#db.prepare(sql).pluck().all() as Buffer[]).flatMap(decodeKeys);
  }

  /** Whether there may be enough dead keys for a sweep. */
  get isDue(): boolean {
    return this.#sweep.isRunning || this.#keyCount > this.#liveKeyCount * (1 + DEAD_SHARE) + DEAD_MIN;
  }

  /**
   * Checks about `keysMax` keys, one entry at least, and removes the dead ones. Call it inside a transaction of its
   * connection.
   */
  sweep(keysMax: number): void {
    const batch = this.#sweep.nextBatch(keysMax);
    if (batch.isLast) {
      this.#liveKeyCount = batch.liveKeysInLog;
      this.#keyCount = batch.liveKeysInLog;
    } else this.#keyCount -= batch.removedKeys;
  }
}
