/**
 * Syncs the database's write-ahead log to disk in a background thread, just before a replication step that would
 * otherwise do so in the main thread. A slow disk then delays only replication, and not the lookups that are served
 * from memory. If the background sync fails, the database syncs the log itself, and so detects and reports the fault.
 */
import { type FileHandle, open } from "node:fs/promises";
import type { SqliteStore } from "@patina/database";
import { type Inlet, untilFull } from "./inlet.js";

/** The database's side of a flush: it tells how far it has written, and is told how much of that is on disk. */
type Flushed = Pick<SqliteStore, "writeMark" | "noteFlushed">;

export class LogFlusher {
  readonly #store: Flushed;
  /** The log stays open, because Linux reports a failed write once to each descriptor that was open at the time. */
  readonly #file: Promise<FileHandle | undefined>;
  /**
   * Becomes false permanently after a failure, because a later successful sync does not prove that earlier pages are on
   * disk.
   */
  #isUsable = true;
  #flushedMark: number | undefined;

  constructor(walPath: string, store: Flushed) {
    this.#store = store;
    this.#file = open(walPath).catch(() => undefined);
  }

  /**
   * Runs `step` once the log is on disk. Other steps keep running during a first sync. If they have written anything, a
   * second sync follows, during which they wait.
   */
  async flushBefore(step: () => void, inlet: Inlet): Promise<void> {
    await this.#flush();
    await inlet.alone(async (full) => {
      if (this.#isUsable && this.#flushedMark !== this.#store.writeMark) await untilFull(this.#flush(), full);
      step();
    });
  }

  /** Must be called before the database is closed. */
  async close(): Promise<void> {
    this.#isUsable = false;
    await (await this.#file)?.close().catch(() => undefined);
  }

  async #flush(): Promise<void> {
    try {
      const file = await this.#file;
      if (file === undefined) this.#isUsable = false;
      if (file === undefined || !this.#isUsable) return;
      const mark = this.#store.writeMark;
      await file.datasync();
      this.#store.noteFlushed((this.#flushedMark = mark));
    } catch {
      this.#isUsable = false;
    }
  }
}
