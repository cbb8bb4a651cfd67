/**
 * Records machine changes in the journal, the agent's local history file (`journal.ts`). Changed rows are queued and
 * written shortly after their transaction, in small steps that do not hold up the agent. If the journal fails, the
 * recorder retries or replaces the file, and the agent keeps running.
 *
 * To pick up changes that it missed, the recorder scans all rows and compares them with the journal. At startup, it
 * skips this scan if the rows still have the fingerprint that the journal last saved.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { AppError, type ChangedRow, messageOf, type SqlValue, safeWallMsOf } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { decodeKey, SCHEMAS_TABLE_NAME } from "@patina/database";
import { yieldUntilIdle, monotonicMs, systemNow } from "@patina/system";
import { HistoryJournal, isDamage, type RowName } from "./journal.js";
import { MachineRows } from "./machine-rows.js";

export interface RecorderOptions {
  readonly keepMs: number;
  readonly changesMax: number;
  readonly addressColumn: string;
}

/** Runs a read against the journal. Throws `not-ready` while the journal may be missing changes. */
export type AskJournal = <T>(question: (journal: HistoryJournal) => T | Promise<T>) => Promise<T>;

type Row = Pick<ChangedRow, "table" | "key">;

/** How long changes are collected before they are recorded. A state that lasts less than this may be missed. */
const GATHER_MS = 50;
/** If the agent is killed, the changes since the last save are lost, and that period is reported as a gap. */
const SAVE_EVERY_MS = { changed: 1000, unchanged: 5000 };
const RETRY_AFTER_MS = 30_000;
/** About a millisecond of work. */
const ROWS_PER_STEP = 50;
/** How many queued rows are recorded in one go before a read or a shutdown. */
const ROWS_AT_ONCE = 500;
/** If more rows are queued, the recorder discards the queue, records a gap and scans all rows instead. */
const QUEUED_MAX = 100_000;
/** How long a read waits for a restart of the write-ahead log that is holding up queued changes. */
const LOG_WAIT_MS = 2000;
/** How long `patina status` reports a replaced file. */
const DAMAGE_SHOWN_MS = 3_600_000;

export class Recorder {
  readonly #daemon: Daemon;
  readonly #options: RecorderOptions;
  readonly #path: string;
  /** Undefined while the file is closed, as it is after a failure. The next step opens it again. */
  #journal: HistoryJournal | undefined;
  #queue: Row[] = [];
  /** The scan in progress, which goes through all rows to find changes that the journal has missed. */
  #scan: Generator<void, void, void> | undefined;
  #rows: MachineRows;
  /** How many rows the current scan has read, for the log. */
  #rowsRead = 0;
  #savedMs = -Infinity;
  /** True while old changes remain to be deleted. Each step then saves, which deletes another batch. */
  #isPruning = false;
  /** Why the journal last failed, worded to follow "this agent's history". A successful step clears it. */
  #failure: string | undefined;
  #timer: NodeJS.Timeout | undefined;
  /** Increases whenever the next step is rescheduled, so that a superseded callback does nothing. */
  #scheduleId = 0;
  /** True while the only scheduled step is the next regular save, so that a change must schedule an earlier one. */
  #isIdle = false;
  /** True from the moment that the queue was discarded until the next step starts a scan. */
  #hasOverflowed = false;
  #isClosing = false;
  /** Set while another thread is restarting the write-ahead log. A write would then block inside SQLite. */
  #restartingLog: Promise<void> | undefined;
  /** The last replacement of a damaged file, for the finding `damaged-history`. */
  #damage: { readonly text: string; readonly atMs: number } | undefined;

  constructor(daemon: Daemon, options: RecorderOptions) {
    this.#daemon = daemon;
    this.#options = options;
    this.#path = join(daemon.config.node_dir, "history.db");
    this.#rows = new MachineRows(daemon.database, options.addressColumn);
    daemon.onEvent((event) => {
      if (event.kind === "changed") this.#onChanged(event.rows);
    });
    daemon.watchFinding("damaged-history", () =>
      this.#damage !== undefined && monotonicMs() - this.#damage.atMs < DAMAGE_SHOWN_MS ? this.#damage.text : undefined,
    );
    this.#step();
  }

  /**
   * Saves the journal and then reads it, so that a crash cannot lose changes that a client has already seen. If the
   * read finds the file damaged, the file is replaced.
   */
  readonly ask: AskJournal = async (question) => {
    // Queued changes cannot be recorded during a restart of the log, so wait a limited time for it to finish.
    const blockingRestart = this.#queue.length > 0 ? this.#restartingLog : undefined;
    const wasBlocked = blockingRestart !== undefined;
    if (wasBlocked) {
      await Promise.race([blockingRestart, delay(LOG_WAIT_MS, undefined, { ref: false })]);
      const isStillRestarting = this.#restartingLog === blockingRestart;
      if (isStillRestarting) throw notReady("is waiting for the disk");
    }
    const needsSave = wasBlocked || this.#journal?.hasUnsaved === true;
    if (needsSave && this.#scan === undefined && !this.#isClosing) this.#step("and save");
    return this.askAtOnce(question);
  };

  /** Like `ask`, but it neither records waiting changes nor waits for the disk. The caller must report a `backlog` itself. */
  readonly askAtOnce: AskJournal = async (question) => {
    const journal = this.#journal;
    if (journal === undefined || this.#scan !== undefined || this.#hasOverflowed || !this.#daemon.hasSynced)
      throw notReady(this.#failure);
    try {
      return await question(journal);
    } catch (thrown) {
      if (journal === this.#journal && isDamage(thrown)) this.#fail(thrown);
      // During a long read, a failure elsewhere may also have closed the journal.
      throw journal === this.#journal ? thrown : notReady(this.#failure);
    }
  };

  /** The number of changes that wait to be recorded, or 0 if there are so few that `ask` would record them first. */
  get backlog(): number {
    return this.#queue.length > ROWS_AT_ONCE ? this.#queue.length : 0;
  }

  async close(): Promise<void> {
    this.#isClosing = true;
    await this.#restartingLog;
    if (this.#journal !== undefined) this.#step("and save");
    this.#cancelScheduledStep();
    this.#closeJournal();
  }

  #onChanged(rows: readonly ChangedRow[]): void {
    // In both cases, a later scan will find these changes.
    if (this.#journal === undefined || this.#hasOverflowed) return;
    for (const row of rows) {
      // A new schema may reinterpret every row. Other changes matter only if the row belongs or belonged to an app.
      if (row.table === SCHEMAS_TABLE_NAME) this.#scan = this.#compareAll(this.#journal);
      else if (row.app !== undefined || row.appBefore !== undefined) this.#queue.push(row);
    }
    if (this.#queue.length > QUEUED_MAX) {
      this.#queue = [];
      this.#hasOverflowed = true;
    }
    if (this.#isIdle) this.#scheduleStep(GATHER_MS);
  }

  /**
   * Records some queued rows, advances the scan, saves if that is due, and schedules the next step. With `mustSave`, it
   * records a larger batch, and always saves.
   */
  #step(mustSave?: "and save"): void {
    if (this.#restartingLog !== undefined) return this.#scheduleStep(GATHER_MS);
    try {
      const beganMs = monotonicMs();
      const journal = this.#openJournal();
      this.#record(journal, this.#queue.splice(0, mustSave === undefined ? ROWS_PER_STEP : ROWS_AT_ONCE));
      if (this.#scan?.next().done === true) this.#endScan();
      if (mustSave !== undefined || this.#isPruning || this.#msUntilSaving(journal) <= 0) this.#save(journal);
      this.#failure = undefined;
      const isBusy = this.#isPruning || this.#isBehind;
      if (isBusy) this.#continueAfterYield(monotonicMs() - beganMs);
      else this.#scheduleStep(this.#msUntilSaving(journal));
      this.#isIdle = !isBusy;
    } catch (thrown) {
      this.#fail(thrown);
    }
  }

  get #isBehind(): boolean {
    return this.#scan !== undefined || this.#queue.length > 0;
  }

  /** Has another thread checkpoint and restart the write-ahead log. After a failure, the next save tries again. */
  #restartLog(): void {
    this.#restartingLog = this.#daemon
      .restartLogOf(this.#path)
      .catch((err: unknown) => this.#daemon.log.warn({ err }, "cannot flush the write-ahead log of history.db yet"))
      .finally(() => (this.#restartingLog = undefined));
  }

  /**
   * Opens the journal if necessary, and starts a scan if one is needed. The schema is checked on every step, because
   * the database may adopt a new schema some time after receiving it.
   */
  #openJournal(): HistoryJournal {
    const { shape } = this.#rows;
    this.#rows = new MachineRows(this.#daemon.database, this.#options.addressColumn);
    if (this.#journal === undefined) {
      this.#journal = new HistoryJournal(this.#path, nowMs());
      this.#savedMs = -Infinity;
      this.#rowsRead = 0;
      if (this.#journal.fingerprint === this.#rows.fingerprint()) this.#endScan();
      else this.#scan = this.#compareAll(this.#journal);
    } else if (this.#hasOverflowed || shape !== this.#rows.shape) {
      // Beginning a new run records a gap for the discarded changes.
      if (this.#hasOverflowed) this.#journal.beginRun(nowMs());
      this.#scan = this.#compareAll(this.#journal);
    }
    this.#hasOverflowed = false;
    return this.#journal;
  }

  #endScan(): void {
    this.#scan = undefined;
    this.#daemon.log.info({ rowsRead: this.#rowsRead }, "history has every machine");
    this.#rowsRead = 0;
  }

  #msUntilSaving({ hasUnsaved }: HistoryJournal): number {
    return Math.ceil(this.#savedMs + SAVE_EVERY_MS[hasUnsaved ? "changed" : "unchanged"] - monotonicMs());
  }

  #save(journal: HistoryJournal): void {
    this.#isPruning = journal.prune(nowMs(), this.#options.keepMs, this.#options.changesMax);
    journal.save(nowMs(), this.#isBehind ? undefined : this.#rows.fingerprint());
    this.#savedMs = monotonicMs();
    if (journal.hasLongLog && !this.#isClosing) this.#restartLog();
  }

  /** Closes the journal, deletes it if it is damaged, and schedules a retry. Only the first retry follows quickly. */
  #fail(thrown: unknown): void {
    const isFirstFailure = this.#failure === undefined;
    const isDamaged = isDamage(thrown);
    const reason = messageOf(thrown);
    this.#failure = isDamaged ? `was damaged, and begins anew: ${reason}` : `cannot be written: ${reason}`;
    if (isDamaged) {
      const text = `history.db was damaged (${reason}), so this agent's history begins anew at ${new Date(nowMs()).toISOString()}`;
      this.#damage = { text, atMs: monotonicMs() };
      this.#daemon.log.warn({ err: thrown }, "history.db is damaged, and is replaced by an empty file");
    } else this.#daemon.log.warn({ err: thrown }, "cannot write history.db");
    try {
      this.#closeJournal();
      // If a power cut brings the file back, its damage is found again.
      if (isDamaged) for (const end of ["", "-wal", "-shm"]) rmSync(this.#path + end, { force: true });
    } catch {
      // The next attempt will hit the same error, and log it.
    }
    this.#scheduleStep(isFirstFailure ? GATHER_MS : RETRY_AFTER_MS);
  }

  #closeJournal(): void {
    const journal = this.#journal;
    this.#journal = undefined;
    this.#queue = [];
    journal?.close();
  }

  #scheduleStep(afterMs: number): void {
    this.#cancelScheduledStep();
    this.#isIdle = false;
    this.#timer = setTimeout(() => this.#step(), afterMs).unref();
  }

  /** Lets other work run, and then continues, unless a read, a failure or the shutdown has rescheduled the step. */
  #continueAfterYield(workedMs: number): void {
    const scheduleId = this.#cancelScheduledStep();
    yieldUntilIdle(workedMs, () => (scheduleId === this.#scheduleId ? this.#step() : undefined));
  }

  #cancelScheduledStep(): number {
    clearTimeout(this.#timer);
    return ++this.#scheduleId;
  }

  #record(journal: HistoryJournal, rows: readonly Row[]): void {
    const atMs = nowMs();
    journal.record(rows.map(({ table, key }) => this.#rows.observe(table, key, atMs)));
  }

  /** Scans the replica's rows to find new and changed ones, and then the journal's rows to find deleted ones. */
  *#compareAll(journal: HistoryJournal): Generator<void, void, void> {
    for (const table of this.#rows.tables) {
      // Both page loops yield after each page, so that one step reads only one page.
      for (let after: SqlValue[] | undefined = []; after !== undefined; yield) {
        const { observations, last } = this.#rows.page(table, after, ROWS_PER_STEP);
        this.#rowsRead += observations.length;
        journal.record(observations);
        after = last;
      }
    }
    // With an empty queue, the journal now has every row of the replica. If the counts match, it has no deleted rows.
    if (this.#queue.length === 0 && journal.rowCount === this.#rows.count()) return;
    for (let page: RowName[] = []; (page = journal.rowsAfter(page.at(-1), ROWS_PER_STEP)).length > 0; yield) {
      this.#rowsRead += page.length;
      this.#record(
        journal,
        page.map(({ table, key }) => ({ table, key: decodeKey(key, key.length) })),
      );
    }
  }
}

function notReady(why = "is catching up"): AppError {
  return new AppError("not-ready", `this agent's history ${why}`, { hint: "Try again, or ask another agent." });
}

function nowMs(): number {
  return Math.floor(safeWallMsOf(systemNow()));
}
