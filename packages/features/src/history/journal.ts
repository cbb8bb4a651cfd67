/**
 * Reads and writes the journal, a SQLite file called `history.db` that holds each machine's last seen state and all
 * changes to that state. The journal records the machine rows of the replica, the agent's copy of its region's
 * database. The journal itself is not replicated, because every agent sees every change anyway.
 *
 * Writes accumulate in one transaction until `save`, so that a page touched by many changes is written only once.
 * Commits never wait for the disk. When `needsWalCheckpoint` is true, the caller must have the write-ahead log
 * checkpointed and restarted. That checkpoint makes the syncs that keep a power cut from damaging the file.
 */
import { type MachineState, WEIGHTS } from "@patina/endpoints";
import { Database, type PreparedStatement } from "@patina/sqlite";
import { bootId } from "@patina/system";
import { BatchSql } from "./batch-sql.ts";
import { PresentWeights, WEIGHTS_SCHEMA } from "./present-weights.ts";
import { readFingerprint, saveFingerprint } from "./saved-fingerprint.ts";
import {
  DESCRIPTIONS_SCHEMA,
  encodeDescription,
  encodeState,
  isSameStatus,
  parseState,
  PRESENT_DESCRIPTION,
} from "./stored-states.ts";

/**
 * The journal's tables:
 * - `present` has each machine's current state, and `changes` has its changes.
 * - `runs` has the periods in which the agent was recording. The time between two recording periods is a gap.
 * - `complete` has the time at which the history begins.
 * - `level` has a fingerprint of the replica's machine rows at the last save.
 */
const SCHEMA = `
  CREATE TABLE IF NOT EXISTS present (tbl TEXT, key BLOB, app TEXT, id TEXT, at INTEGER, value TEXT, PRIMARY KEY (tbl, key)) WITHOUT ROWID;
  CREATE INDEX IF NOT EXISTS present_by_app ON present (app);
  CREATE TABLE IF NOT EXISTS changes (seq INTEGER PRIMARY KEY, at INTEGER, app TEXT, tbl TEXT, id TEXT, before TEXT, after TEXT);
  CREATE INDEX IF NOT EXISTS changes_by_app ON changes (app, at);
  CREATE TABLE IF NOT EXISTS runs (began INTEGER, ended INTEGER);
  CREATE TABLE IF NOT EXISTS complete (since INTEGER);
  CREATE TABLE IF NOT EXISTS level (run INTEGER, fingerprint TEXT);
  ${WEIGHTS_SCHEMA}
  ${DESCRIPTIONS_SCHEMA}`;

const FIND_PRESENT = new BatchSql(
  (position) => `${position}, ?, ?`,
  (values) => `SELECT column1, app, at, value, (SELECT weight FROM weights WHERE tbl = column2 AND key = column3),
    ${PRESENT_DESCRIPTION}
    FROM (${values}) CROSS JOIN present ON tbl = column2 AND key = column3`,
);
// Without OR FAIL, SQLite would copy pages in order to undo half a statement. Any error discards the whole transaction.
const ADD_PRESENT = new BatchSql(
  () => "?, ?, ?, ?, ?, ?",
  (values) => `INSERT OR FAIL INTO present ${values}`,
);
const ADD_CHANGES = new BatchSql(
  () => "NULL, ?, ?, ?, ?, ?, ?",
  (values) => `INSERT OR FAIL INTO changes ${values}`,
);

/** SQLite's cache size. It fits one second of a bulk load, which would otherwise reload a page for each row. */
const CACHE_KIB = 16 << 10;
/** The most changes that one call of `prune` deletes. */
const PRUNED_MAX = 2000;
const RUNS_MAX = 100;
/** A change that is dated further ahead than this was written by a wrong clock. */
const AHEAD_MS_MAX = 60_000;
/** How many changes one step of `lowerFutureDates` looks at. */
const LOWERED_PER_STEP = 5000;
/** The write-ahead log should be restarted once it has this many pages. */
const LOG_PAGES_MAX = 1000;

export interface RowName {
  readonly table: string;
  readonly key: Uint8Array;
}

/** The state of one machine's row, as read from the replica. */
export interface RowObservation extends RowName {
  readonly id: string;
  readonly atMs: number;
  /** Undefined for a deleted row. */
  readonly row: (MachineState & { readonly app: string }) | undefined;
}

/** One change of a machine. `from` is null for a new machine, and `to` is null for a removed one. */
export interface Entry {
  readonly seq: number;
  readonly at: number;
  readonly table: string;
  readonly id: string;
  readonly from: MachineState | null;
  readonly to: MachineState | null;
}

export interface AppChange extends Pick<Entry, "at" | "from" | "to"> {
  readonly app: string;
}

interface Present {
  readonly app: string;
  readonly at: number;
  readonly value: string;
  readonly weight: number | null;
  readonly description: string | null;
}

export class HistoryJournal {
  readonly #db: Database;
  readonly #bootId: string;
  readonly #statements = new Map<string, PreparedStatement>();
  readonly weights = new PresentWeights((sql) => this.#sql(sql));
  /** The saved fingerprint, as read on opening. If the replica still matches it, the journal has missed nothing. */
  readonly fingerprint: string | undefined;
  /** When the journal was last opened before this time. Undefined for a new file. */
  readonly lastOpenedMs: number | undefined;

  /** Opens or creates the file, and starts recording. `boot` is the host's boot id: a reboot voids the fingerprint. */
  constructor(path: string, nowMs: number, boot = bootId() ?? "") {
    this.#bootId = boot;
    this.#db = new Database(path);
    try {
      // Turn syncing off for the setup. Otherwise the first commit would wait for the disk to sync the header of the
      // new write-ahead log, although the log has no data to protect yet.
      this.#db.exec(
        `PRAGMA synchronous = OFF; PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 0; PRAGMA cache_size = -${CACHE_KIB}; ${SCHEMA}`,
      );
      this.#sql("INSERT INTO complete SELECT ? WHERE NOT EXISTS (SELECT 1 FROM complete)").run(nowMs);
      this.fingerprint = readFingerprint((sql) => this.#sql(sql), boot);
      this.lastOpenedMs = this.#sql("SELECT began FROM runs ORDER BY rowid DESC").pluck().get() as number | undefined;
      this.beginRecordingPeriod(nowMs);
      this.#db.exec("PRAGMA synchronous = NORMAL");
    } catch (thrown) {
      this.#db.close();
      throw thrown;
    }
  }

  /** Closes the file, and discards unsaved changes. */
  close(): void {
    this.#db.close();
  }

  /** Unsaved changes are discarded, and the time since the last save becomes a gap. */
  beginRecordingPeriod(nowMs: number): void {
    if (this.#db.inTransaction) this.#sql("ROLLBACK").run();
    this.#sql("INSERT INTO runs VALUES (?, ?)").run(nowMs, nowMs);
    this.weights.carryOver();
  }

  /** Read this only while there are no unsaved changes. */
  get needsWalCheckpoint(): boolean {
    const [state] = this.#db.pragma("wal_checkpoint(NOOP)") as { log: number }[];
    return state !== undefined && state.log >= LOG_PAGES_MAX;
  }

  get hasUnsaved(): boolean {
    return this.#db.inTransaction;
  }

  /** Compares each row with its last known state, and records any difference. */
  record(observations: readonly RowObservation[], nowMs = Infinity): void {
    const batch = new Map<string, RowObservation>();
    for (const observation of observations) {
      // A row's second observation must be compared with its first.
      if (batch.has(observation.id)) {
        this.#recordDistinct([...batch.values()], nowMs);
        batch.clear();
      }
      batch.set(observation.id, observation);
    }
    if (batch.size > 0) this.#recordDistinct([...batch.values()], nowMs);
  }

  #recordDistinct(observations: readonly RowObservation[], nowMs: number): void {
    const sinceMs = this.completeSinceMs;
    const defaultWeight = this.weights.areComplete ? WEIGHTS.usual : undefined;
    const present = this.#findPresent(observations);
    const added: unknown[][] = [];
    const changes: unknown[][] = [];
    for (const [index, observation] of observations.entries()) {
      const { table, key, id, atMs, row } = observation;
      const before = present.get(index);
      const value = row && JSON.stringify([row.state, row.worker, row.address]);
      const weight = row?.weight ?? WEIGHTS.usual;
      if (weight !== (before?.weight ?? WEIGHTS.usual)) {
        this.#ensureTransaction();
        this.weights.set(table, key, weight);
      }
      // A weight that was unknown counts as unchanged.
      const weightBefore = before?.weight ?? defaultWeight ?? weight;
      const description = encodeDescription(row);
      const descriptionBefore = before?.description ?? null;
      // An unwritten row has a new description only because an earlier release recorded none.
      const isUnwritten = descriptionBefore === null && atMs <= (before?.at ?? 0);
      const isSameState = before?.app === row?.app && before?.value === value && weightBefore === weight;
      if (isSameState && (isUnwritten || isSameStatus(descriptionBefore, description))) {
        if (description !== descriptionBefore) this.#setDescription(observation, before?.at ?? atMs, description);
        continue;
      }
      const isDescribed = description !== null || descriptionBefore !== null;
      const from = before && encodeState(before.value, weightBefore, descriptionBefore, isDescribed);
      this.#ensureTransaction();
      const at = dateOfChange(atMs, before?.at ?? 0, nowMs);
      if (isDescribed) this.#setDescription(observation, at, description);
      // A row that was deleted, or now belongs to another app, is recorded as a removal from its previous app.
      const hasLeftApp = before !== undefined && before.app !== row?.app;
      if (hasLeftApp) {
        changes.push([at, before.app, table, id, from, null]);
        this.#sql("DELETE FROM present WHERE tbl = ? AND key = ?").run(table, key);
      }
      if (row === undefined || value === undefined) continue;
      const to = encodeState(value, weight, description, isDescribed);
      const staysInApp = before !== undefined && !hasLeftApp;
      // A write from before the history began only sets the present state, and is not listed as a change.
      if (at >= sinceMs) changes.push([at, row.app, table, id, staysInApp ? from : null, to]);
      // An UPDATE does not have to touch the index by app.
      if (staysInApp)
        this.#sql("UPDATE present SET at = ?, value = ? WHERE tbl = ? AND key = ?").run(at, value, table, key);
      else added.push([table, key, row.app, id, at, value]);
    }
    for (const { sql, params } of [...ADD_PRESENT.batches(added), ...ADD_CHANGES.batches(changes)])
      this.#sql(sql).run(...params);
  }

  #setDescription({ table, key }: RowName, at: number, description: string | null): void {
    this.#ensureTransaction();
    if (description === null) this.#sql("DELETE FROM descriptions WHERE tbl = ? AND key = ?").run(table, key);
    else this.#sql("REPLACE INTO descriptions VALUES (?, ?, ?, ?)").run(table, key, at, description);
  }

  /** Returns the last states of the known rows, by their index in `rows`. */
  #findPresent(rows: readonly RowName[]): Map<number, Present> {
    const present = new Map<number, Present>();
    for (const { sql, params, offset } of FIND_PRESENT.batches(rows.map(({ table, key }) => [table, key]))) {
      const found = this.#sql(sql)
        .raw()
        .all(...params) as [number, string, number, string, number | null, string | null][];
      for (const [position, app, at, value, weight, description] of found)
        present.set(offset + position, { app, at, value, weight, description });
    }
    return present;
  }

  /** Commits, and extends the recording period. Pass a fingerprint only if all the replica's rows are recorded. */
  save(nowMs: number, fingerprint: string | undefined): void {
    this.#ensureTransaction();
    this.#sql("UPDATE runs SET ended = ? WHERE rowid = (SELECT max(rowid) FROM runs)").run(nowMs);
    saveFingerprint((sql) => this.#sql(sql), this.#bootId, fingerprint);
    this.#sql("COMMIT").run();
  }

  /** Deletes one batch of the changes that exceed the age or count limit. Returns true if more may be left. */
  prune(nowMs: number, keepMs: number, changesMax: number): boolean {
    this.#ensureTransaction();
    const inOldestBatch = `seq < (SELECT min(seq) FROM changes) + ${PRUNED_MAX}`;
    const isTooOld = "at < ?";
    const isBeyondCountLimit = "seq <= (SELECT max(seq) FROM changes) - ?";
    const sql = `DELETE FROM changes WHERE ${inOldestBatch} AND (${isTooOld} OR ${isBeyondCountLimit}) RETURNING at`;
    const deletedTimes = this.#sql(sql)
      .pluck()
      .all(nowMs - keepMs, changesMax) as number[];
    const hasDeletedPeriods =
      this.#sql("DELETE FROM runs WHERE rowid <= (SELECT max(rowid) FROM runs) - ?").run(RUNS_MAX).changes > 0;
    // Move the start of the history past the deleted changes and recording periods.
    if (deletedTimes.length > 0 || hasDeletedPeriods) {
      const afterLastDeletedMs = Math.max(0, ...deletedTimes) + 1;
      this.#sql("UPDATE complete SET since = max(since, ?, (SELECT min(began) FROM runs))").run(afterLastDeletedMs);
    }
    return deletedTimes.length === PRUNED_MAX;
  }

  /** Moves the changes that a wrong clock has dated in the future back to `toMs`, a batch at each step. */
  *lowerFutureDates(nowMs: number, toMs: number): Generator<void, void, void> {
    const { first, last } = this.sequence;
    for (let from = first; from <= last; from += LOWERED_PER_STEP) {
      this.#ensureTransaction();
      const sql = "UPDATE changes SET at = ? WHERE seq >= ? AND seq < ? AND at > ?";
      this.#sql(sql).run(toMs, from, from + LOWERED_PER_STEP, nowMs + AHEAD_MS_MAX);
      yield;
    }
  }

  get completeSinceMs(): number {
    return this.#sql("SELECT since FROM complete").pluck().get() as number;
  }

  /** A gap lasts from the end of one recording period to the start of the next. */
  gaps(): { from: number; to: number }[] {
    const sql = `SELECT * FROM (SELECT lag(ended) OVER (ORDER BY rowid) AS "from", began AS "to" FROM runs) WHERE "from" NOT NULL`;
    return this.#sql(sql).all() as { from: number; to: number }[];
  }

  /** Returns an app's changes from `sinceMs` up to but excluding `end`, newest first. */
  changes(app: string, sinceMs: number, end: Pick<Entry, "at" | "seq">, limit: number): Entry[] {
    const sql =
      "SELECT seq, at, tbl, id, before, after FROM changes WHERE app = ? AND at >= ? AND (at, seq) < (?, ?) ORDER BY at DESC, seq DESC LIMIT ?";
    type Row = [seq: number, at: number, table: string, id: string, from: string | null, to: string | null];
    const rows = this.#sql(sql).raw().all(app, sinceMs, end.at, end.seq, limit) as Row[];
    return rows.map(([seq, at, table, id, from, to]) => ({
      seq,
      at,
      table,
      id,
      from: parseState(from),
      to: parseState(to),
    }));
  }

  /** The sequence numbers of the oldest and the newest change. */
  get sequence(): { first: number; last: number } {
    const sql =
      "SELECT coalesce((SELECT min(seq) FROM changes), 1) AS first, coalesce((SELECT max(seq) FROM changes), 0) AS last";
    return this.#sql(sql).get() as { first: number; last: number };
  }

  /**
   * Returns all apps' changes numbered `first` to `last`, highest number first. It leaves out changes made before
   * `sinceMs`, and, if `withNewRows` is false, changes that add a machine.
   */
  changesOfAllApps(sinceMs: number, first: number, last: number, withNewRows = true): AppChange[] {
    const where = `seq BETWEEN ? AND ? AND at >= ?${withNewRows ? "" : " AND before NOT NULL"}`;
    const sql = `SELECT app, at, before, after FROM changes WHERE ${where} ORDER BY seq DESC`;
    const rows = this.#sql(sql).raw().all(first, last, sinceMs) as [string, number, string | null, string | null][];
    return rows.map(([app, at, from, to]) => ({ app, at, from: parseState(from), to: parseState(to) }));
  }

  /** Each machine's state is in `to`. */
  currentMachines(app: string, limit: number): Pick<Entry, "table" | "id" | "to">[] {
    type Row = [table: string, id: string, value: string, description: string | null];
    const sql = `SELECT tbl, id, value, ${PRESENT_DESCRIPTION} FROM present WHERE app = ? LIMIT ?`;
    const rows = this.#sql(sql).raw().all(app, limit) as Row[];
    return rows.map(([table, id, value, description]) => ({
      table,
      id,
      to: parseState(encodeState(value, WEIGHTS.usual, description, false)),
    }));
  }

  /** Iterates over an app's current machines. Finish or abandon the iteration before using the journal again. */
  *machinesOf(app: string): Iterable<MachineState | null> {
    for (const value of this.#sql("SELECT value FROM present WHERE app = ?").pluck().iterate(app))
      yield parseState(value as string);
  }

  get rowCount(): number {
    return this.#sql("SELECT count(*) FROM present").pluck().get() as number;
  }

  /** Returns the next page of keys of the rows that the journal knows. */
  rowsAfter(after: RowName | undefined, limit: number): RowName[] {
    const sql = `SELECT tbl AS "table", key FROM present WHERE (tbl, key) > (?, ?) ORDER BY tbl, key LIMIT ? + 0`;
    return this.#sql(sql).all(after?.table ?? "", after?.key ?? "", limit) as RowName[];
  }

  #ensureTransaction(): void {
    if (!this.#db.inTransaction) this.#sql("BEGIN").run();
  }

  #sql(sql: string): PreparedStatement {
    const statement = this.#statements.get(sql) ?? this.#db.prepare(sql);
    this.#statements.set(sql, statement);
    return statement;
  }
}

/**
 * A row's time does not go backwards. If another agent takes over the row, that agent's write wins even if its clock is
 * behind, so `atMs` can be earlier than the previous change. But a date in the future must not outlast the restore that
 * has corrected it.
 */
function dateOfChange(atMs: number, previousMs: number, nowMs: number): number {
  return previousMs > nowMs + AHEAD_MS_MAX ? atMs : Math.max(atMs, previousMs);
}

/** True for an error that only a damaged file causes. */
export function isCorruptionError(thrown: unknown): boolean {
  return thrown instanceof Database.SqliteError && /^SQLITE_(CORRUPT|NOTADB)/.test(thrown.code);
}
