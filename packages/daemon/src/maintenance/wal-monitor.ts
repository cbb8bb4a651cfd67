/**
 * Decides when SQLite's write-ahead log should be _written back_, that is, copied into the database so that it can
 * start over. `Maintenance` asks once a second. The monitor reads the log's length in the main thread, so that the
 * background thread is woken only if there is work. The log is _quiet_ while its length does not change.
 */
import { statSync } from "node:fs";
import { Database } from "@patina/sqlite";

/** A quiet log is written back if at least this many bytes are pending. */
const QUIET_FROM_BYTES = 4 << 20;
/**
 * During constant writes, the log starts over when it reaches this share of `walLongBytes`: 32 MiB. Waiting that long
 * saves disk writes, since a page that changes often is written back once. A missed restart would enlarge the file,
 * which shrinks only after writes stop.
 */
const START_OVER_AT_SHARE = 1 / 8;
/**
 * A log file larger than `fromBytes` is truncated after `afterSeconds` without a write. A smaller file is kept, because
 * a commit is faster if the file need not grow.
 */
const SHRINK = { afterSeconds: 60, fromBytes: 16 << 20 };

export class WalMonitor {
  readonly #path: string;
  readonly #walLongBytes: number;
  /** Opened at the first tick. */
  #db: Database | undefined;
  #pageBytes: number | undefined;
  #pagesAtLastTick = 0;
  #quietSeconds = 0;

  /** `path` is the database file. A log file above `walLongBytes` is written back at every tick. */
  constructor(path: string, walLongBytes: number) {
    this.#path = path;
    this.#walLongBytes = walLongBytes;
  }

  /** Returns the work that is due. Call it once a second. */
  tick(): "nothing" | "write-back" | "write-back-and-shrink" {
    this.#db ??= new Database(this.#path, { fileMustExist: true, timeout: 0 });
    // `NOOP` only reports how many pages the log has, and how many of them have been written back.
    const [state] = this.#db.pragma("wal_checkpoint(NOOP)") as { log: number; checkpointed: number }[];
    const { log: pages = 0, checkpointed: writtenBackPages = 0 } = state ?? {};
    this.#quietSeconds = pages === this.#pagesAtLastTick ? this.#quietSeconds + 1 : 0;
    this.#pagesAtLastTick = pages;

    const isWriteBackDue = this.isFileTooLong() || this.#hasEnoughPages(this.#db, pages, writtenBackPages);
    if (this.#quietSeconds >= SHRINK.afterSeconds && this.#fileBytes() > SHRINK.fromBytes) {
      this.#quietSeconds = 0;
      return "write-back-and-shrink";
    }
    return isWriteBackDue ? "write-back" : "nothing";
  }

  isFileTooLong(): boolean {
    return this.#fileBytes() > this.#walLongBytes;
  }

  close(): void {
    this.#db?.close();
  }

  #hasEnoughPages(db: Database, pages: number, writtenBackPages: number): boolean {
    this.#pageBytes ??= db.pragma("page_size", { simple: true }) as number;
    const isQuiet = this.#quietSeconds > 0;
    if (isQuiet) return (pages - writtenBackPages) * this.#pageBytes >= QUIET_FROM_BYTES;
    return pages * this.#pageBytes > this.#walLongBytes * START_OVER_AT_SHARE;
  }

  #fileBytes(): number {
    return statSync(`${this.#path}-wal`, { throwIfNoEntry: false })?.size ?? 0;
  }
}
