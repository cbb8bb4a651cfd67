/**
 * A worker saves its cached apps in a SQLite file from its main thread, which must not wait for the disk. A commit
 * waits only if it has to checkpoint the write-ahead log, or restart the log from its beginning. This class therefore
 * has another thread do both, whenever the log has grown long.
 */
import type { Database } from "@patina/sqlite";

/** The log is restarted once it has this many pages. */
const LOG_PAGES_MAX = 1000;

export class LogRestarter {
  readonly #restartInThread: () => Promise<unknown>;
  #inProgress: Promise<void> | undefined;

  constructor(restartInThread: () => Promise<unknown>) {
    this.#restartInThread = restartInThread;
  }

  /** The running restart, if any. Do not write to the database until it has finished. */
  get inProgress(): Promise<void> | undefined {
    return this.#inProgress;
  }

  restartIfLong(db: Database): void {
    // `NOOP` only reports the log's length in pages.
    const [state] = db.pragma("wal_checkpoint(NOOP)") as { log: number }[];
    if (state === undefined || state.log < LOG_PAGES_MAX) return;
    // A failure can be ignored here: the next save either tries again, or runs into the same error itself.
    const finish = (): void => void (this.#inProgress = undefined);
    this.#inProgress = this.#restartInThread().then(finish, finish);
  }
}
