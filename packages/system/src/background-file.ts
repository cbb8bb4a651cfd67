/**
 * A small file that an agent replaces while it runs, such as its list of peers. Other threads write and sync it, so a slow disk delays
 * no answer. Like `writeDurably`, a power loss leaves the old content or the new.
 */
import { open, rename } from "node:fs/promises";
import { dirname } from "node:path";

export class BackgroundFile {
  readonly #path: string;
  readonly #onWritten: (failure: Error | undefined) => void;
  /** Only the latest text waits, however many have come during a write. */
  #waiting: string | undefined;
  #writing: Promise<void> | undefined;

  /** `onWritten` is called after each attempt, with its error if it has failed. */
  constructor(path: string, onWritten: (failure: Error | undefined) => void) {
    this.#path = path;
    this.#onWritten = onWritten;
  }

  write(text: string): void {
    this.#waiting = text;
    this.#writing ??= this.#writeWaiting();
  }

  /** Resolves when the latest text is on disk, or has failed. */
  async settled(): Promise<void> {
    await this.#writing;
  }

  async #writeWaiting(): Promise<void> {
    for (let text = this.#waiting; text !== undefined; text = this.#waiting) {
      this.#waiting = undefined;
      this.#onWritten(await writeInBackground(this.#path, text).catch((thrown: unknown) => thrown as Error));
    }
    this.#writing = undefined;
  }
}

/** For a caller that awaits each write before it begins the next one. */
export async function writeInBackground(path: string, text: string): Promise<undefined> {
  const aside = `${path}.new`;
  await sync(aside, text);
  await rename(aside, path);
  await sync(dirname(path));
}

/** With a text, it writes the file first. */
async function sync(path: string, text?: string): Promise<void> {
  const file = await open(path, text === undefined ? "r" : "w");
  try {
    if (text !== undefined) await file.writeFile(text);
    await file.sync();
  } finally {
    await file.close();
  }
}
