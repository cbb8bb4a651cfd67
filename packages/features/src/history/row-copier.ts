/**
 * Copies machine rows from the agent's replica to the journal, the local history file, which records any difference
 * from a row's last state. Each call of `copyBatch` does a small part of the work. Rows are found in two ways:
 *
 * - The queue holds the keys of rows that the agent has reported as changed. This is the usual way.
 * - A scan goes through all rows, a page per batch, to find changes that were never queued. One is needed if rows
 *   changed while the journal was closed, if the queue has overflowed, or if the schema has changed.
 *
 * The journal outlives a restore of the region, so the next scan finds the rows that the restore has reverted. They
 * have their old timestamps again, or have vanished without a tombstone, and are recorded at the time of the restore.
 */
import type { ChangedRow, SqlValue } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { decodeKey, SCHEMAS_TABLE_NAME } from "@patina/database";
import { type HistoryJournal, type RowName, type RowObservation } from "./journal.ts";
import { MachineRows, type Row } from "./machine-rows.ts";

/** About a millisecond of work. */
export const ROWS_PER_STEP = 100;
/** If more rows are queued, the queue is discarded, the history gets a gap, and all rows are scanned instead. */
const QUEUED_MAX = 100_000;

type Agent = Pick<Daemon, "database"> & { readonly log: Pick<Daemon["log"], "info"> };

export class RowCopier {
  readonly #daemon: Agent;
  readonly #addressColumn: string;
  readonly #nowMs: () => number;
  /** Reads the replica's rows under the current schema. */
  #replica: MachineRows;
  #queue: Row[] = [];
  /** True from the moment that the queue overflowed until the scan that replaces it starts. */
  #hasOverflowed = false;
  /** The scan in progress. Each call of `next` reads one page. */
  #scan: Generator<void, void, void> | undefined;
  /** How many rows the current scan has read, for the log. */
  #rowsRead = 0;
  /** The time of the last restore, or 0 unless the journal began before it. */
  #restoredAtMs = 0;
  #isFirstScanAfterRestore = false;

  constructor(daemon: Agent, addressColumn: string, nowMs: () => number) {
    this.#daemon = daemon;
    this.#addressColumn = addressColumn;
    this.#nowMs = nowMs;
    this.#replica = new MachineRows(daemon.database, addressColumn);
  }

  get queuedCount(): number {
    return this.#queue.length;
  }

  get hasOverflowed(): boolean {
    return this.#hasOverflowed;
  }

  get isScanning(): boolean {
    return this.#scan !== undefined;
  }

  get isFirstScanAfterRestore(): boolean {
    return this.#isFirstScanAfterRestore;
  }

  get hasRowsLeft(): boolean {
    return this.isScanning || this.#queue.length > 0;
  }

  /** Returns a text that changes whenever any machine row of the replica does. */
  replicaFingerprint(): string {
    return this.#replica.fingerprint();
  }

  enqueue(journal: HistoryJournal, rows: readonly ChangedRow[]): void {
    for (const row of rows) {
      // A new schema may reinterpret every row. Other changes matter only if the row belongs or belonged to an app.
      if (row.table === SCHEMAS_TABLE_NAME) this.#scan = this.#scanAllRows(journal);
      else if (row.app !== undefined || row.appBefore !== undefined) this.#queue.push(row);
    }
    if (this.#queue.length > QUEUED_MAX) {
      this.#queue = [];
      this.#hasOverflowed = true;
    }
  }

  discardQueue(): void {
    this.#queue = [];
  }

  /** Call this before every batch, because the database may adopt a new schema some time after receiving it. */
  reloadSchema(): { haveColumnsChanged: boolean } {
    const current = new MachineRows(this.#daemon.database, this.#addressColumn);
    const haveColumnsChanged = current.shape !== this.#replica.shape;
    if (haveColumnsChanged) this.#replica = current;
    return { haveColumnsChanged };
  }

  /** Starts a scan, unless the replica still has the fingerprint that the journal last saved. */
  onJournalOpened(journal: HistoryJournal): void {
    this.#rowsRead = 0;
    const restoredAtMs = this.#replica.restoredAtMs();
    this.#restoredAtMs = journal.completeSinceMs < restoredAtMs ? restoredAtMs : 0;
    this.#isFirstScanAfterRestore = (journal.lastOpenedMs ?? Infinity) < restoredAtMs;
    const isUpToDate = journal.fingerprint === this.#replica.fingerprint();
    if (isUpToDate) this.#markCaughtUp(journal);
    else this.#scan = this.#scanAllRows(journal);
    this.#hasOverflowed = false;
  }

  /** Starts a scan from the beginning, after an overflow or a change of the schema. */
  rescan(journal: HistoryJournal): void {
    // Beginning a new recording period leaves a gap in the history for the discarded changes.
    if (this.#hasOverflowed) journal.beginRecordingPeriod(this.#nowMs());
    this.#scan = this.#scanAllRows(journal);
    this.#hasOverflowed = false;
  }

  /** Copies the oldest queued rows, and one page of the scan if there is one. */
  copyBatch(journal: HistoryJournal, queuedRowsMax: number): void {
    this.#copy(journal, this.#queue.splice(0, queuedRowsMax));
    if (this.#scan === undefined) return;
    const { done } = this.#scan.next();
    if (done === true) this.#markCaughtUp(journal);
  }

  #copy(journal: HistoryJournal, rows: readonly Row[], vanishedAtMs = this.#nowMs()): void {
    this.#record(journal, this.#replica.observe(rows, vanishedAtMs));
  }

  #record(journal: HistoryJournal, observations: readonly RowObservation[]): void {
    const atMs = this.#restoredAtMs;
    journal.record(
      observations.map((it) => (it.atMs < atMs ? { ...it, atMs } : it)),
      this.#nowMs(),
    );
  }

  *#scanAllRows(journal: HistoryJournal): Generator<void, void, void> {
    if (this.#isFirstScanAfterRestore) yield* journal.lowerFutureDates(this.#nowMs(), this.#restoredAtMs - 1);
    for (const table of this.#replica.tables) yield* this.#findNewAndChangedRows(journal, table);
    // With an empty queue, the journal now has every row of the replica. If the counts match, it has no deleted rows.
    if (this.#queue.length === 0 && journal.rowCount === this.#replica.count()) return;
    yield* this.#findDeletedRows(journal);
  }

  *#findNewAndChangedRows(journal: HistoryJournal, table: string): Generator<void, void, void> {
    let afterKey: SqlValue[] = []; // An empty key selects the first page.
    for (;;) {
      const { observations, last: lastKey } = this.#replica.page(table, afterKey, ROWS_PER_STEP);
      this.#rowsRead += observations.length;
      this.#record(journal, observations);
      yield;
      const isLastPage = lastKey === undefined;
      if (isLastPage) return;
      afterKey = lastKey;
    }
  }

  /** Looks up each of the journal's rows in the replica. A row that is missing there is recorded as deleted. */
  *#findDeletedRows(journal: HistoryJournal): Generator<void, void, void> {
    let page: RowName[] = [];
    for (;;) {
      page = journal.rowsAfter(page.at(-1), ROWS_PER_STEP);
      if (page.length === 0) return;
      this.#rowsRead += page.length;
      const rows = page.map(({ table, key }) => ({ table, key: decodeKey(key, key.length) }));
      this.#copy(journal, rows, this.#isFirstScanAfterRestore ? this.#restoredAtMs : this.#nowMs());
      yield;
    }
  }

  #markCaughtUp(journal: HistoryJournal): void {
    journal.weights.markComplete();
    this.#scan = undefined;
    this.#isFirstScanAfterRestore = false;
    this.#daemon.log.info({ rowsRead: this.#rowsRead }, "history has every machine");
    this.#rowsRead = 0;
  }
}
