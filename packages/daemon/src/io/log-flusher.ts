/**
 * Syncs the store's write-ahead log in a background thread. A slow disk then delays replication, and no answer from memory.
 * Whenever that fails, the store syncs the log itself, and so finds and reports the fault.
 */
import { type FileHandle, open } from "node:fs/promises";
import type { SqliteStore } from "@patina/store";
import type { PausableQueue } from "./pausable-queue.js";

type Flushed = Pick<SqliteStore, "writeMark" | "noteFlushed">;

export class LogFlusher {
  readonly #store: Flushed;
  /** Linux reports a failed write once to each file that was open then, so this one stays open. */
  readonly #file: Promise<FileHandle | undefined>;
  /** After a failure, a sync that succeeds proves nothing about earlier pages. */
  #isUsable = true;

  constructor(walPath: string, store: Flushed) {
    this.#store = store;
    this.#file = open(walPath).catch(() => undefined);
  }

  /** Gives the input to the queue once the log is on disk. Other inputs go on during a first pass, and wait during a second one. */
  async flushBefore<Input>(input: Input, inlet: PausableQueue<Input>): Promise<void> {
    const isDone = await this.#flush();
    if (isDone || !this.#isUsable || inlet.isHeld) return inlet.give(input);
    const resume = await new Promise<(first: Input) => void>((resolve) => {
      // With too many waiting inputs, the wait ends early.
      const end = inlet.reserve(() => resolve(end));
      void this.#flush().then(() => resolve(end));
    });
    resume(input);
  }

  /** Call it before the store closes. */
  async close(): Promise<void> {
    this.#isUsable = false;
    await (await this.#file)?.close().catch(() => undefined);
  }

  /** True if nothing was written meanwhile. */
  async #flush(): Promise<boolean> {
    try {
      const file = await this.#file;
      if (file === undefined || !this.#isUsable) return (this.#isUsable = false);
      const mark = this.#store.writeMark;
      await file.datasync();
      this.#store.noteFlushed(mark);
      return mark === this.#store.writeMark;
    } catch {
      return (this.#isUsable = false);
    }
  }
}
