/**
 * Records what the clients of live queries (SQL subscriptions) have been sent, so that they can resume after a
 * disconnect or a restart of the agent. A separate SQLite database holds each query, its current rows and its recent
 * changes. A change is stored before it is sent. After a restart, the query runs again and its result is compared with
 * the stored rows, so the journal need not be in step with the agent's database.
 */
import { deserialize, serialize } from "node:v8";
import type { Database, PreparedStatement } from "@patina/sqlite";
import type { LiveQueriesLimits } from "./limits.ts";
import type { Counters, LiveRow, RowChanges } from "./live-rows.ts";
import { type QuerySpec, storedSpecs } from "./query-spec.ts";

export interface StoredQuery extends Counters {
  /** The query's key in the journal's tables. Clients know the query by its `id`. */
  readonly number: number;
  readonly id: string;
  readonly spec: QuerySpec;
  /** Undefined until the first result is complete. */
  readonly columns: readonly string[] | undefined;
}

/**
 * In every table, `number` identifies the query.
 *
 *   queries    its id, SQL and columns
 *   counters   the last change id and row id that it has used
 *   held       its current result rows
 *   changes    its recent change lines, one entry per batch. `changeId` is that of the batch's last line
 */
const TABLES = `
  CREATE TABLE IF NOT EXISTS queries (number INTEGER PRIMARY KEY, definition BLOB NOT NULL);
  CREATE TABLE IF NOT EXISTS counters (number INTEGER PRIMARY KEY, changeId INTEGER NOT NULL, lastRowId INTEGER NOT NULL);
  CREATE TABLE IF NOT EXISTS held (
    number INTEGER, id INTEGER, key TEXT NOT NULL, cells TEXT NOT NULL, rank INTEGER, PRIMARY KEY (number, id)) WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS changes (
    endsAt INTEGER PRIMARY KEY, number INTEGER NOT NULL, changeId INTEGER NOT NULL, lines TEXT NOT NULL);
  CREATE INDEX IF NOT EXISTS changes_of_query ON changes (number, changeId);
`;

/**
 * The journal keeps the last `keptBytesMax` bytes of changes. While that many new bytes are written (one round), old
 * changes are dropped this many times. Each deletion must be small, because all queries wait for it.
 */
const TRIMS_PER_ROUND = 4096;

export class Journal {
  readonly #limits: LiveQueriesLimits;
  readonly #replace: (thrown: unknown) => Database;
  readonly #statements = new Map<string, PreparedStatement>();
  #db: Database;
  /**
   * The total size of all changes so far, which becomes the key `endsAt` of each new entry. Entries of 100 and 50 bytes
   * get the keys 100 and 150, so that deleting up to `total - N` keeps the last N bytes.
   */
  #totalBytes = 0;
  #totalBytesAtLastTrim = 0;
  /** The queries that were open when the journal was last used. */
  readonly found: StoredQuery[] = [];
  /** True once the database has failed and been replaced by an empty one. */
  hasLostRows = false;

  /**
   * `replace` is called if the database fails. It must ensure that the failed database is never read again, and return
   * an empty one.
   */
  constructor(db: Database, limits: LiveQueriesLimits, replace: (thrown: unknown) => Database) {
    this.#db = db;
    this.#limits = limits;
    this.#replace = replace;
    this.#transact(() => {
      this.#db.exec(TABLES);
      // A query that has counters but no definition was interrupted while its first result was being stored.
      const unfinished = this.#sql("SELECT number FROM counters EXCEPT SELECT number FROM queries").pluck().all();
      for (const number of unfinished) this.#delete(Number(number));
      this.#totalBytes = Number(this.#sql("SELECT max(endsAt) FROM changes").pluck().get());
      const stored = this.#sql("SELECT * FROM queries JOIN counters USING (number)").all() as { definition: Buffer }[];
      // Decode all definitions before keeping any, because a damaged one discards the whole database.
      const queries = stored.map(({ definition, ...numberAndCounters }) => {
        const { sentSpec, ...query } = deserialize(definition) as StoredQuery & { sentSpec?: QuerySpec };
        return { ...query, spec: sentSpec ?? query.spec, ...numberAndCounters };
      });
      this.found.push(...queries);
    });
  }

  /** Makes the query appear in `found` after a restart. Its first rows must already be stored. */
  storeDefinition({ number, id, spec, columns }: Omit<StoredQuery, keyof Counters>, changeId: number): void {
    this.#transact(() => {
      // A query with an empty result has no counters yet.
      this.#sql("INSERT OR IGNORE INTO counters VALUES (?, ?, 0)").run(number, changeId);
      this.#sql("REPLACE INTO queries VALUES (?, ?)").run(number, serialize({ id, columns, ...storedSpecs(spec) }));
    });
  }

  /** Stores the new changes of several queries in one transaction, and drops the oldest changes if that is due. */
  store(changesByQuery: readonly (readonly [number: number, changes: RowChanges])[]): void {
    this.#transact(() => {
      for (const [number, changes] of changesByQuery) this.#storeChanges(number, changes);
      this.#dropOldChangesIfDue();
    });
  }

  #storeChanges(number: number, { rows, lines, changeId, lastRowId }: RowChanges): void {
    this.#sql("REPLACE INTO counters VALUES (?, ?, ?)").run(number, changeId, lastRowId);
    for (const [id, row] of rows) {
      if (row === undefined) this.#sql("DELETE FROM held WHERE number = ? AND id = ?").run(number, id);
      else this.#sql("REPLACE INTO held VALUES (?, ?, ?, ?, ?)").run(number, id, row.key, row.cells, row.rank);
    }
    if (lines.length === 0) return;
    const text = lines.join("");
    this.#totalBytes += Buffer.byteLength(text);
    this.#sql("INSERT INTO changes VALUES (?, ?, ?, ?)").run(this.#totalBytes, number, changeId, text);
  }

  #dropOldChangesIfDue(): void {
    const { keptBytesMax } = this.#limits;
    if (this.#totalBytes - this.#totalBytesAtLastTrim < keptBytesMax / TRIMS_PER_ROUND) return;
    this.#totalBytesAtLastTrim = this.#totalBytes;
    this.#sql("DELETE FROM changes WHERE endsAt <= ?").run(this.#totalBytes - keptBytesMax);
  }

  /** Returns the next chunk of a query's stored rows, or an empty list at the end. Row ids start at 1. */
  rowsAfter(number: number, rowId: number): LiveRow[] {
    const sql = "SELECT id AS rowId, key, cells, rank FROM held WHERE number = ? AND id > ? ORDER BY id LIMIT ?";
    return this.#transact(() => this.#sql(sql).all(number, rowId, this.#limits.rowsPerChunk) as LiveRow[]);
  }

  /**
   * Returns the lines of the changes after `from`, up to the query's latest change `to`. Returns undefined if any of
   * them has been dropped, or if they are too many to send.
   */
  changesBetween(number: number, from: number, to: number): string | undefined {
    if (from === to) return "";
    if (from > to || to - from > this.#limits.changesKeptMax) return undefined;
    return this.#transact(() => {
      const entries = this.#sql("SELECT lines FROM changes WHERE number = ? AND changeId > ? ORDER BY changeId");
      let text = "";
      for (const lines of entries.pluck().iterate(number, from)) {
        text += String(lines);
        if (text.length > this.#limits.missedBytesMax) return undefined;
      }
      // Each change is one line. The first batch may begin with changes that the client already has.
      return lastLines(text, to - from);
    });
  }

  forget(number: number): void {
    this.#transact(() => this.#delete(number));
  }

  #delete(number: number): void {
    for (const table of ["queries", "counters", "held", "changes"]) {
      this.#sql(`DELETE FROM ${table} WHERE number = ?`).run(number);
    }
  }

  /**
   * Runs `work` in a transaction. If the disk is full or damaged, it retries on an empty database, so clients lose the
   * ability to resume, but running queries continue.
   */
  #transact<T>(work: () => T): T {
    try {
      this.#sql("BEGIN").run();
      const result = work();
      this.#sql("COMMIT").run();
      return result;
    } catch (thrown) {
      this.hasLostRows = true;
      this.#statements.clear();
      this.#db = this.#replace(thrown).exec(TABLES);
      return work();
    }
  }

  #sql(sql: string): PreparedStatement {
    let statement = this.#statements.get(sql);
    if (statement === undefined) {
      statement = this.#db.prepare(sql);
      this.#statements.set(sql, statement);
    }
    return statement;
  }
}

/** Returns the last `count` lines of a text that ends with a line break, or undefined if it has fewer. */
function lastLines(text: string, count: number): string | undefined {
  const pieces = text.split("\n");
  const lineCount = pieces.length - 1; // The piece after the final line break is empty.
  return lineCount >= count ? pieces.slice(lineCount - count).join("\n") : undefined;
}
