/**
 * Refuses writes after the file has failed. After a full disk they may resume. After any other failure the file's contents are certain
 * again only once it was reopened. Also refuses writes while the write-ahead log is too long.
 */
import { statSync } from "node:fs";
import { AppError } from "@patina/base";
import { type DiskTrouble, transactionError, troubleOf } from "./sqlite-error.js";

/**
 * Checking the log's length takes a tenth as long as a small remote change. Far from the limit, one check serves many
 * writes.
 */
const WRITES_PER_LOOK = 16;

export class WriteGuard {
  readonly #walPath: string;
  readonly #walBytesMax: number;
  #failure: { readonly error: AppError; readonly trouble: DiskTrouble | undefined } | undefined;
  #writesToLook = 0;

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

  /** Whether this error is one of the disk, so that the rows are still good to read. */
  isOfDisk(error: AppError): boolean {
    return this.trouble !== undefined && (error === this.failure || troubleOf(error) !== undefined);
  }

  /** Refuses writes with this error until the file is reopened. */
  giveUp(error: AppError): void {
    this.#failure = { error, trouble: "doubtful" };
  }

  /** Lets writes try again after a full disk. False if there was none, or another failure as well. */
  resume(): boolean {
    if (this.trouble !== "full") return false;
    this.#failure = undefined;
    return true;
  }

  /** Throws `store-busy` if a retry may help, and otherwise `store-failed`. */
  write<T>(work: () => T): T {
    if (this.#failure !== undefined) throw this.#failure.error;
    this.#checkWal();
    return this.read(work);
  }

  /** For work that writes nothing, but may discover that the file has failed. */
  read<T>(work: () => T): T {
    try {
      return work();
    } catch (thrown) {
      const error = transactionError(thrown);
      const isNews = this.#failure === undefined || this.trouble === "full";
      if (error.code === "store-failed" && isNews) this.#failure = { error, trouble: troubleOf(error) };
      throw error;
    }
  }

  /** A reader that never ends keeps the log from being reset, and the log would fill the disk. */
  #checkWal(): void {
    if (this.#writesToLook-- > 0) return;
    const bytes = statSync(this.#walPath, { throwIfNoEntry: false })?.size ?? 0;
    this.#writesToLook = bytes <= this.#walBytesMax / 4 ? WRITES_PER_LOOK - 1 : 0;
    if (bytes <= this.#walBytesMax) return;
    const message = `the write-ahead log has ${bytes} bytes; at most ${this.#walBytesMax} are allowed`;
    throw new AppError("store-busy", message, {
      hint: "A process holds a read transaction open: find it with `fuser` and stop it. Writes then resume on their own.",
    });
  }
}
