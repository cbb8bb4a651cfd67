/**
 * Records machine changes in the journal, the agent's local SQLite file `history.db`, and lets the history routes read
 * the journal through `ask`. The recorder works in small steps that do not hold up the agent. When a machine stops:
 *
 * 1. Its row is queued.
 * 2. A step copies the row to the journal 50 ms later.
 * 3. A step saves (commits) the journal within a second.
 *
 * If a step fails, the recorder retries, and the agent keeps running.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { AppError, type ChangedRow, messageOf, safeWallMsOf } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { monotonicMs, systemNow } from "@patina/system";
import { HistoryJournal, isCorruptionError } from "./journal.ts";
import { RowCopier, ROWS_PER_STEP } from "./row-copier.ts";
import { StepTimer } from "./step-timer.ts";

export interface RecorderOptions {
  readonly keepMs: number;
  readonly changesMax: number;
  readonly addressColumn: string;
}

/** Runs a read against the journal. Throws `not-ready` while it is closed, or may lack changes that are not queued. */
export type AskJournal = <T>(question: (journal: HistoryJournal) => T | Promise<T>) => Promise<T>;

/** How long rows stay queued before a step copies them. A state that lasts less than this may be missed. */
const GATHER_MS = 50;
/**
 * The interval between saves, with and without unsaved changes. If the agent is killed, the time since the last save is
 * reported as a gap, so even an unchanged journal is saved.
 */
const SAVE_EVERY_MS = { changed: 1000, unchanged: 5000 };
const RETRY_AFTER_MS = 30_000;
/** The most queued rows that a flush copies. A flush is the step that precedes a read or a shutdown. */
const ROWS_AT_ONCE = 500;
/** How long a read waits for a checkpoint of SQLite's write-ahead log that is holding up queued changes. */
const LOG_WAIT_MS = 2000;
/** How long `patina status` reports that a damaged journal was replaced. */
const DAMAGE_SHOWN_MS = 3_600_000;
/**
 * After a restore, the agent's peers and clients all reconnect at once. For `firstMs`, the scan therefore rests for
 * `restRatio` times as long as each of its steps took.
 */
const AFTER_RESTORE = { firstMs: 10_000, restRatio: 9 };
/** A value of `#savedMs` that makes a save due at once. */
const NEVER_SAVED = -Infinity;

export class Recorder {
  readonly #daemon: Daemon;
  readonly #options: RecorderOptions;
  readonly #path: string;
  /** Queues and copies the changed rows. After missing changes, as when its queue overflows, it scans all rows. */
  readonly #copier: RowCopier;
  readonly #timer = new StepTimer(() => this.#step("routine"));
  /** Undefined while the file is closed, as it is after a failure. The next step opens it again. */
  #journal: HistoryJournal | undefined;
  #savedMs = NEVER_SAVED;
  /** True while old changes remain to be deleted. Each save deletes one batch, so every step then saves. */
  #hasMoreToPrune = false;
  /** Why the journal last failed, worded to follow "this agent's history". A successful step clears it. */
  #failure: string | undefined;
  #isClosing = false;
  readonly #startedMs = monotonicMs();
  /** Set while another thread is checkpointing the write-ahead log. Steps pause, because a write would block. */
  #walCheckpoint: Promise<void> | undefined;
  /** The last replacement of a damaged file, for the finding `damaged-history`. */
  #damage: { readonly text: string; readonly atMs: number } | undefined;

  constructor(daemon: Daemon, options: RecorderOptions) {
    this.#daemon = daemon;
    this.#options = options;
    this.#path = join(daemon.config.node_dir, "history.db");
    this.#copier = new RowCopier(daemon, options.addressColumn, nowMs);
    daemon.onEvent((event) => {
      if (event.kind === "changed") this.#onChanged(event.rows);
    });
    daemon.watchFinding("damaged-history", () => this.#recentDamageText());
    this.#step("routine");
  }

  /**
   * Saves the journal and then reads it, so that a crash cannot lose changes that a client has already seen. Changes of
   * about the last `GATHER_MS` may still be queued, and are then missing from the result.
   */
  readonly ask: AskJournal = async (question) => {
    const checkpoint = this.#walCheckpoint;
    const areChangesHeldUp = checkpoint !== undefined && this.#copier.queuedCount > 0;
    if (areChangesHeldUp) {
      // No step runs during a checkpoint, so rows have queued up. Wait for the checkpoint, and then copy the rows.
      await Promise.race([checkpoint, delay(LOG_WAIT_MS, undefined, { ref: false })]);
      const hasTimedOut = this.#walCheckpoint === checkpoint; // A finished checkpoint clears the field.
      if (hasTimedOut) throw notReady("is waiting for the disk");
      this.#flushBeforeRead();
    } else if (this.#journal?.hasUnsaved === true) {
      // The usual case: recent changes are in the journal, but are not saved yet.
      this.#flushBeforeRead();
    }
    return this.askAtOnce(question);
  };

  /**
   * Reads the journal without a flush, and replaces the file if the read finds damage. If there is a `backlog`, the
   * caller must tell its client that changes are missing.
   */
  readonly askAtOnce: AskJournal = async (question) => {
    const journal = this.#journal;
    // The journal is incomplete until a scan has found the missed changes, and the agent has caught up with its peers.
    const needsScan = this.#copier.isScanning || this.#copier.hasOverflowed;
    if (journal === undefined || needsScan || !this.#daemon.replica.may("serve")) throw notReady(this.#failure);
    try {
      return await question(journal);
    } catch (thrown) {
      const wasClosedDuringRead = journal !== this.#journal;
      if (wasClosedDuringRead) throw notReady(this.#failure);
      if (!isCorruptionError(thrown)) throw thrown;
      this.#closeAndRetry(thrown);
      throw notReady(this.#failure);
    }
  };

  /** The number of queued rows. A queue that one flush could copy does not count as a backlog, and gives 0. */
  get backlog(): number {
    return this.#copier.queuedCount > ROWS_AT_ONCE ? this.#copier.queuedCount : 0;
  }

  async close(): Promise<void> {
    this.#isClosing = true;
    await this.#walCheckpoint;
    if (this.#journal !== undefined) this.#step("flush");
    this.#timer.cancel();
    this.#closeJournal();
  }

  #flushBeforeRead(): void {
    // A flush is useless during a scan, because `askAtOnce` will reject the read. At shutdown, `close` flushes.
    if (this.#copier.isScanning || this.#isClosing) return;
    this.#step("flush");
  }

  #onChanged(rows: readonly ChangedRow[]): void {
    // Reopening the journal or an overflow of the queue leads to a scan, which will find these changes anyway.
    if (this.#journal === undefined || this.#copier.hasOverflowed) return;
    this.#copier.enqueue(this.#journal, rows);
    this.#timer.runAfterIfIdle(GATHER_MS);
  }

  /**
   * Copies a batch of rows, saves if a save is due, and schedules the next step. A flush copies a larger batch, and
   * saves even if no save is due. During a checkpoint of the write-ahead log, either kind only schedules the next step.
   */
  #step(kind: "routine" | "flush"): void {
    if (this.#walCheckpoint !== undefined) return this.#timer.runAfter(GATHER_MS);
    try {
      const beganMs = monotonicMs();
      const journal = this.#openJournalOrRescan();
      this.#copier.copyBatch(journal, kind === "flush" ? ROWS_AT_ONCE : ROWS_PER_STEP);
      const mustSave = kind === "flush" || this.#hasMoreToPrune;
      if (mustSave || this.#msUntilSaving(journal) <= 0) this.#save(journal);
      this.#failure = undefined;
      // Continue once the agent's other work has had its turn, or else sleep until the next save is due.
      const hasWorkLeft = this.#hasMoreToPrune || this.#copier.hasRowsLeft;
      if (hasWorkLeft) this.#continueAfter(monotonicMs() - beganMs);
      else this.#timer.idleFor(this.#msUntilSaving(journal));
    } catch (thrown) {
      this.#closeAndRetry(thrown);
    }
  }

  #continueAfter(workedMs: number): void {
    const isResting = this.#copier.isFirstScanAfterRestore && monotonicMs() - this.#startedMs < AFTER_RESTORE.firstMs;
    if (isResting) this.#timer.runAfter(workedMs * AFTER_RESTORE.restRatio);
    else this.#timer.runAfterYield(workedMs);
  }

  /** Opens the journal if necessary, and starts a scan if one is needed. */
  #openJournalOrRescan(): HistoryJournal {
    const { haveColumnsChanged } = this.#copier.reloadSchema();
    if (this.#journal === undefined) {
      this.#journal = new HistoryJournal(this.#path, nowMs());
      this.#savedMs = NEVER_SAVED;
      this.#copier.onJournalOpened(this.#journal);
    } else if (this.#copier.hasOverflowed || haveColumnsChanged) {
      this.#copier.rescan(this.#journal);
    }
    return this.#journal;
  }

  #msUntilSaving({ hasUnsaved }: HistoryJournal): number {
    return Math.ceil(this.#savedMs + SAVE_EVERY_MS[hasUnsaved ? "changed" : "unchanged"] - monotonicMs());
  }

  #save(journal: HistoryJournal): void {
    this.#hasMoreToPrune = journal.prune(nowMs(), this.#options.keepMs, this.#options.changesMax);
    // The fingerprint summarises the agent's machine rows. If it still matches at the next start, the copier assumes
    // that the journal is complete, and skips its scan. So save a fingerprint only if every row has been copied.
    journal.save(nowMs(), this.#copier.hasRowsLeft ? undefined : this.#copier.replicaFingerprint());
    this.#savedMs = monotonicMs();
    if (journal.needsWalCheckpoint && !this.#isClosing) this.#startWalCheckpoint();
  }

  /** Has another thread checkpoint and restart the write-ahead log. After a failure, the next save tries again. */
  #startWalCheckpoint(): void {
    this.#walCheckpoint = this.#daemon
      .restartWalOf(this.#path)
      .catch((err: unknown) => this.#daemon.log.warn({ err }, "cannot flush the write-ahead log of history.db yet"))
      .finally(() => (this.#walCheckpoint = undefined));
  }

  /** Closes the journal, deletes it if it is damaged, and schedules a retry. Only the first retry follows quickly. */
  #closeAndRetry(thrown: unknown): void {
    const isFirstFailure = this.#failure === undefined;
    const isDamaged = isCorruptionError(thrown);
    const reason = messageOf(thrown);
    this.#failure = isDamaged ? `was damaged, and begins anew: ${reason}` : `cannot be written: ${reason}`;
    if (isDamaged) {
      const text = `history.db was damaged (${reason}), so this agent's history begins anew at ${new Date(nowMs()).toISOString()}`;
      this.#damage = { text, atMs: monotonicMs() };
      this.#daemon.log.warn({ err: thrown }, "history.db is damaged, and is replaced by an empty file");
    } else this.#daemon.log.warn({ err: thrown }, "cannot write history.db");
    try {
      this.#closeJournal();
      // The deletion needs no sync. If a power cut brings the file back, the recorder finds the damage again.
      if (isDamaged) for (const end of ["", "-wal", "-shm"]) rmSync(this.#path + end, { force: true });
    } catch {
      // The next attempt will hit the same error, and log it.
    }
    this.#timer.runAfter(isFirstFailure ? GATHER_MS : RETRY_AFTER_MS);
  }

  #recentDamageText(): string | undefined {
    if (this.#damage === undefined) return undefined;
    return monotonicMs() - this.#damage.atMs < DAMAGE_SHOWN_MS ? this.#damage.text : undefined;
  }

  #closeJournal(): void {
    const journal = this.#journal;
    this.#journal = undefined;
    this.#copier.discardQueue();
    journal?.close();
  }
}

function notReady(why = "is catching up"): AppError {
  return new AppError("not-ready", `this agent's history ${why}`, { hint: "Try again, or ask another agent." });
}

function nowMs(): number {
  return Math.floor(safeWallMsOf(systemNow()));
}
