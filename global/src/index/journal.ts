/**
 * Records on disk which rows are being processed. If one of them ends the process, the next start knows which, and skips it.
 *
 * Plain writes without fsync suffice, because the kernel keeps them when only the process ends. While the disk takes no writes, rows
 * are processed without a record.
 */
import { closeSync, ftruncateSync, openSync, readFileSync, writeSync } from "node:fs";
import { messageOf } from "@patina/base";
import type { TakingJournal } from "@patina/placement";

export class Journal implements TakingJournal {
  readonly #path: string;
  #file: number | undefined;
  /** The rows that were being processed when the previous process ended. */
  readonly interrupted: readonly string[];

  constructor(path: string) {
    this.interrupted = readInterrupted(path);
    this.#path = path;
    this.#attempt(ftruncateSync);
  }

  /** Runs `take` with the rows' names recorded. If it throws, the process is about to end, and the names stay. */
  during(rows: readonly string[], take: () => void): void {
    this.#attempt((file) => writeSync(file, `${JSON.stringify(rows)}\n`));
    take();
    this.#attempt(ftruncateSync);
  }

  close(): void {
    if (this.#file !== undefined) closeSync(this.#file);
  }

  #attempt(work: (file: number) => void): void {
    try {
      work((this.#file ??= openSync(this.#path, "a+")));
    } catch {
      // The agent's finding names the disk.
    }
  }
}

function readInterrupted(path: string): readonly string[] {
  let text: string;
  try {
    text = readFileSync(path, "utf8");
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code === "ENOENT") return [];
    throw thrown;
  }
  const [line] = text.split("\n");
  if (line === undefined || line === "") return [];
  try {
    return (JSON.parse(line) as unknown[]).map(String);
  } catch (thrown) {
    return [`unreadable: ${messageOf(thrown)}`]; // The process ended while writing the names, before any row was processed.
  }
}
