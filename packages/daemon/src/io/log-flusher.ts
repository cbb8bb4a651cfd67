/**
 * Syncs the database's write-ahead log to disk in a background thread, just before a replication step that would
 * otherwise do so in the main thread. A slow disk then delays only replication, and not the lookups that are served
 * from memory. If the background sync fails, the database syncs the log itself, and so detects and reports the fault.
 */
import { type FileHandle, open } from "node:fs/promises";
import type { ReplicatedDatabase } from "@patina/database";
import { type InputQueue, untilFull } from "./input-queue.js";

/** The database's side of a flush: it tells how far it has written, and is told how much of that is on disk. */
type FlushableDatabase = Pick<ReplicatedDatabase, "writeMark" | "noteFlushed">;

export class LogFlusher {
  readonly #database: FlushableDatabase;
  /** The log stays open, because Linux reports a failed write once to each descriptor that was open at the time. */
  readonly #file: Promise<FileHandle | undefined>;
  /**
   * Becomes false permanently after a failure, because a later successful sync does not prove that earlier pages are on
   * disk.
   */
  #isUsable = true;
  /** The database's `writeMark` when the last successful sync began. */
  #flushedPosition: number | undefined;

  constructor(walPath: string, database: FlushableDatabase) {
    this.#database = database;
    this.#file = open(walPath).catch(() => undefined);
  }

  /**
   * Runs `step` once the log is on disk. Other steps keep running during a first sync. If they have written anything, a
   * second sync follows, during which they wait. If the waiting steps fill the queue, `step` runs without delay.
   */
  async flushBefore(step: () => void, queue: InputQueue): Promise<void> {
    await this.#flush();
    await queue.runExclusively(async (queueFull) => {
      const needsSecondSync = this.#isUsable && this.#flushedPosition !== this.#database.writeMark;
      if (needsSecondSync) await untilFull(this.#flush(), queueFull);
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
      const position = this.#database.writeMark;
      await file.datasync();
      this.#flushedPosition = position;
      this.#database.noteFlushed(position);
    } catch {
      this.#isUsable = false;
    }
  }
}
