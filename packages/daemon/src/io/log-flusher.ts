/**
 * Syncs the store's write-ahead log in a background thread. A slow disk then delays replication, and no answer from memory.
 * Whenever that fails, the store syncs the log itself, and so finds and reports the fault.
 */
import { type FileHandle, open } from "node:fs/promises";
import type { SqliteStore } from "@patina/database";
import { type Inlet, untilFull } from "./inlet.js";

type Flushed = Pick<SqliteStore, "writeMark" | "noteFlushed">;

export class LogFlusher {
  readonly #store: Flushed;
  /** Linux reports a failed write once to each file that was open then, so this one stays open. */
  readonly #file: Promise<FileHandle | undefined>;
  /** After a failure, a sync that succeeds proves nothing about earlier pages. */
  #isUsable = true;
  #flushedMark: number | undefined;

  constructor(walPath: string, store: Flushed) {
    this.#store = store;
    this.#file = open(walPath).catch(() => undefined);
  }

  /** Runs `step` once the log is on disk. Other steps go on during a first pass. If they have written, they wait during a second one. */
  async flushBefore(step: () => void, inlet: Inlet): Promise<void> {
    await this.#flush();
    await inlet.alone(async (full) => {
      if (this.#isUsable && this.#flushedMark !== this.#store.writeMark) await untilFull(this.#flush(), full);
      step();
    });
  }

  /** Call it before the store closes. */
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
