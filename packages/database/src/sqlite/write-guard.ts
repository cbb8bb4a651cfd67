/**
 * Wraps access to the database file, and rejects all further writes once the file has failed. After a full disk, writes
 * can resume when there is room again. After any other failure, the file's contents are uncertain until it has been
 * reopened. The guard also rejects writes temporarily while the write-ahead log is too large.
 */
import { statSync } from "node:fs";
import { AppError } from "@patina/base";
import { type DiskTrouble, transactionError, classifyDiskFailure } from "./sqlite-error.ts";

/**
 * While the write-ahead log is far below its limit, its size is checked only once per this many writes. A check costs a
 * tenth of the time of a small replicated change.
 */
const WRITES_PER_CHECK = 16;

export class WriteGuard {
  readonly #walPath: string;
  readonly #walBytesMax: number;
  /** Set while writes are refused. `trouble` is undefined if the cause is not the disk, but corruption, for example. */
  #failure: { readonly error: AppError; readonly trouble: DiskTrouble | undefined } | undefined;
  #writesUntilCheck = 0;

  constructor(path: string, walBytesMax: number) {
    this.#walPath = `${path}-wal`;
    this.#walBytesMax = walBytesMax;
  }

  /** Set while the disk is the reason why writes are refused. */
  get trouble(): DiskTrouble | undefined {
    return this.#failure?.trouble;
  }

  /** Why writes are refused. */
  get failure(): AppError | undefined {
    return this.#failure?.error;
  }

  /** If true, the error does not indicate corruption, so reads are still safe. */
  isCausedByDiskFailure(error: AppError): boolean {
    return this.trouble !== undefined && (error === this.failure || classifyDiskFailure(error) !== undefined);
  }

  /** `doubtful` means that the file's contents are uncertain. Unlike `full`, it cannot be cleared by `resume`. */
  refuseWritesUntilReopen(error: AppError): void {
    this.#failure = { error, trouble: "doubtful" };
  }

  /**
   * Allows writes again after a full disk. Returns false if the disk was not full, or has also failed in another way.
   */
  resume(): boolean {
    if (this.trouble !== "full") return false;
    this.#failure = undefined;
    return true;
  }

  /** Throws `store-busy` if a retry may help, and otherwise `store-failed`. */
  write<T>(work: () => T): T {
    if (this.#failure !== undefined) throw this.#failure.error;
    this.#checkWal();
    // `read` does the rest: it runs the work, and records any failure.
    return this.read(work);
  }

  /** For work that writes nothing, but may discover that the file has failed. */
  read<T>(work: () => T): T {
    try {
      return work();
    } catch (thrown) {
      const error = transactionError(thrown);
      // The first failure is kept, except that a full disk can be superseded by a more serious failure.
      const shouldRecord = this.#failure === undefined || this.trouble === "full";
      if (error.code === "store-failed" && shouldRecord) this.#failure = { error, trouble: classifyDiskFailure(error) };
      throw error;
    }
  }

  /** A read transaction that stays open prevents SQLite from resetting the log, which would then fill the disk. */
  #checkWal(): void {
    if (this.#writesUntilCheck-- > 0) return;
    const bytes = statSync(this.#walPath, { throwIfNoEntry: false })?.size ?? 0;
    this.#writesUntilCheck = bytes <= this.#walBytesMax / 4 ? WRITES_PER_CHECK - 1 : 0;
    if (bytes <= this.#walBytesMax) return;
    const message = `the write-ahead log has ${bytes} bytes; at most ${this.#walBytesMax} are allowed`;
    throw new AppError("store-busy", message, {
      hint: "A process holds a read transaction open: find it with `fuser` and stop it. Writes then resume on their own.",
    });
  }
}
