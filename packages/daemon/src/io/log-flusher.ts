/**
 * Syncs the database's write-ahead log to disk in a background thread, just before a replication step that would
 * otherwise do so in the main thread. A slow disk then delays only replication, and not the lookups that are served
 * from memory. If the background sync fails, the database syncs the log itself, and so detects and reports the fault.
 */
import { type FileHandle, open } from "node:fs/promises";
import type { ReplicatedDatabase } from "@patina/database";
import { type InputQueue, untilDoneOrQueueFull } from "./input-queue.ts";

/** The database's side of a flush: it tells how far it has written, and is told how much of that is on disk. */
type FlushableDatabase = Pick<ReplicatedDatabase, "writeCount" | "noteFlushed">;

export class LogFlusher {
  readonly #database: FlushableDatabase;
  /** The log stays open, because Linux reports a failed write once to each descriptor that was open at the time. */
  readonly #file: Promise<FileHandle | undefined>;
  /**
   * Becomes false permanently after a failure, because a later successful sync does not prove that earlier pages are on
   * disk.
   */
  #canTrustSync = true;
  /** The database's `writeCount` when the last successful sync began. */
  #flushedPosition: number | undefined;

  constructor(walPath: string, database: FlushableDatabase) {
    this.#database = database;
    this.#file = open(walPath).catch(() => undefined);
  }

  /**
   * Runs `step` once the log is on disk. `queue` runs the agent's other work, such as writes.
   *
   * 1. The log is synced while the queue keeps running, so the log may grow meanwhile.
   * 2. The queue is paused, and anything new is synced too. If the paused queue fills up, this wait is cut short.
   * 3. `step` runs, and the queue resumes.
   */
  async flushBefore(step: () => void, queue: InputQueue): Promise<void> {
    await this.#flush();
    await queue.runExclusively(async (queueFull) => {
      const needsSecondSync = this.#canTrustSync && this.#flushedPosition !== this.#database.writeCount;
      if (needsSecondSync) await untilDoneOrQueueFull(this.#flush(), queueFull);
      step();
    });
  }

  /** Must be called before the database is closed. */
  async close(): Promise<void> {
    this.#canTrustSync = false;
    await (await this.#file)?.close().catch(() => undefined);
  }

  async #flush(): Promise<void> {
    try {
      const file = await this.#file;
      if (file === undefined) this.#canTrustSync = false;
      if (file === undefined || !this.#canTrustSync) return;
      const position = this.#database.writeCount;
      await file.datasync();
      this.#flushedPosition = position;
      this.#database.noteFlushed(position);
    } catch {
      this.#canTrustSync = false;
    }
  }
}
