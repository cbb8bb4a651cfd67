/**
 * Removes dead keys from the change log, in batches, for `ChangeLog`. The log's entries list the keys of the rows that
 * each version (transaction) wrote. A key is dead once a later version has overwritten its row. `#keysToKeep`
 * describes the one case in which a dead key has to stay.
 *
 * To remove a key, all entries of its batch are deleted and written again. Entries that shrink in place would
 * leave their pages nearly empty, because SQLite merges pages only when almost nothing is left on them.
 */
import type { Database, PreparedStatement } from "@patina/sqlite";
import { decodeKeys, type LoggedKey, type LogReader } from "./log-reader.ts";
import type { Origins } from "./origins.ts";
import { writeEntry } from "./log-entries.ts";

/** `origin` is this database's number for the writer. A version may have several entries, which `part` numbers. */
type LogPosition = readonly [origin: number, version: number, part: number];
type Entry = [...LogPosition, count: number, keys: Buffer];

const BEFORE_FIRST_ENTRY: LogPosition = [-1, 0, 0];

type BatchResult =
  | { readonly isLast: false; readonly removedKeys: number }
  | { readonly isLast: true; readonly liveKeysInLog: number };

export class LogSweep {
  readonly #db: Database;
  readonly #origins: Origins;
  readonly #reader: LogReader;
  readonly #readEntriesAfter: PreparedStatement;
  readonly #deleteRange: PreparedStatement;
  /** The last entry that the running sweep has checked, and how many keys it has kept. Undefined between sweeps. */
  #sweepProgress: { readonly after: LogPosition; readonly kept: number } | undefined;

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
  }

  get isRunning(): boolean {
    return this.#sweepProgress !== undefined;
  }

  /** Checks about `keysMax` keys, one entry at least. It starts a sweep if none is running. */
  nextBatch(keysMax: number): BatchResult {
    const { after, kept } = this.#sweepProgress ?? { after: BEFORE_FIRST_ENTRY, kept: 0 };
    const { entries, checkedCount } = this.#readBatch(after, keysMax);
    const prunedEntries = entries.map((entry) => ({ entry, keys: this.#keysToKeep(entry) }));
    const keptInBatch = prunedEntries.reduce((total, { keys }) => total + keys.length, 0);
    const [origin, version, part] = entries.at(-1) ?? after;
    const batchEnd: LogPosition = [origin, version, part];
    const hasKeysToRemove = keptInBatch < checkedCount;
    if (hasKeysToRemove) {
      this.#deleteRange.run(...after, ...batchEnd);
      for (const { entry, keys } of prunedEntries) this.#putBack(entry, keys);
    }
    // A batch that is not full has reached the end of the log.
    if (checkedCount < keysMax) {
      this.#sweepProgress = undefined;
      return { isLast: true, liveKeysInLog: kept + keptInBatch };
    }
    this.#sweepProgress = { after: batchEnd, kept: kept + keptInBatch };
    return { isLast: false, removedKeys: checkedCount - keptInBatch };
  }

  #readBatch(after: LogPosition, keysMax: number): { entries: Entry[]; checkedCount: number } {
    const entries: Entry[] = [];
    let checkedCount = 0;
    for (const entry of this.#readEntriesAfter.iterate(...after) as Iterable<Entry>) {
      entries.push(entry);
      const [, , , keyCount] = entry;
      checkedCount += keyCount;
      if (checkedCount >= keysMax) break;
    }
    return { entries, checkedCount };
  }

  #keysToKeep([origin, version, , , bytes]: Entry): LoggedKey[] {
    // While this replica copies all rows of a peer, it may get a row of version 12 although only the versions up to 9
    // count as received. If that row is then deleted, its tombstone must not be purged before the copy ends. The purge
    // finds such rows by their keys in this log, so those keys are kept even if they are dead.
    const latestHeldVersion = this.#origins.holding(this.#origins.originOf(origin)).head;
    if (version > latestHeldVersion) return decodeKeys(bytes);
    return decodeKeys(bytes).filter((key) => this.#reader.isCurrent(origin, version, key));
  }

  #putBack([origin, version, part]: Entry, keys: readonly LoggedKey[]): void {
    if (keys.length > 0) writeEntry(this.#db, origin, version, part, keys);
  }
}
