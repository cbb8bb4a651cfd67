/**
 * Writes a small file that a running agent replaces from time to time, such as its list of peers. Node's thread pool
 * does the writing and syncing, so a slow disk does not delay requests. A power loss leaves either the old content or
 * the new.
 */
import { open, rename } from "node:fs/promises";
import { dirname } from "node:path";

export class BackgroundFile {
  readonly #path: string;
  readonly #onWritten: (failure: Error | undefined) => void;
  /** The text to write next. If several texts arrive during a write, only the latest is kept. */
  #nextText: string | undefined;
  /** The running write loop. Undefined while there is nothing to write. */
  #writing: Promise<void> | undefined;

  /** `onWritten` is called after each attempt, with its error if it has failed. */
  constructor(path: string, onWritten: (failure: Error | undefined) => void) {
    this.#path = path;
    this.#onWritten = onWritten;
  }

  write(text: string): void {
    this.#nextText = text;
    this.#writing ??= this.#writeWaiting();
  }

  /** Resolves when the latest text is on disk, or has failed. */
  async settled(): Promise<void> {
    await this.#writing;
  }

  async #writeWaiting(): Promise<void> {
    for (let text = this.#nextText; text !== undefined; text = this.#nextText) {
      this.#nextText = undefined;
      this.#onWritten(await writeInBackground(this.#path, text).catch((thrown: unknown) => thrown as Error));
    }
    this.#writing = undefined;
  }
}

/** Replaces a file atomically and durably, without blocking. Calls for the same path must not overlap. */
export async function writeInBackground(path: string, text: string): Promise<undefined> {
  const temporaryPath = `${path}.new`;
  await sync(temporaryPath, text);
  await rename(temporaryPath, path);
  await sync(dirname(path));
}

/** Syncs a file or directory to disk. If `text` is given, it is written to the file first. */
async function sync(path: string, text?: string): Promise<void> {
  const file = await open(path, text === undefined ? "r" : "w");
  try {
    if (text !== undefined) await file.writeFile(text);
    await file.sync();
  } finally {
    await file.close();
  }
}
