/**
 * Protects a router from crashing again and again on the same index row. Before the router applies rows to its
 * in-memory map, it writes their names to this file, and afterwards it empties the file. If a row crashes the process,
 * the next start finds the name, and skips that row.
 *
 * No fsync is needed, because the kernel keeps written data when only the process dies. While the disk is unwritable,
 * rows are applied without a record.
 */
import { closeSync, ftruncateSync, openSync, readFileSync, writeSync } from "node:fs";
import { messageOf } from "@patina/base";
import type { ApplyJournal } from "@patina/router";

export class Journal implements ApplyJournal {
  readonly #path: string;
  #file: number | undefined;
  /** The rows that were being applied when the previous process died. */
  readonly interrupted: readonly string[];

  constructor(path: string) {
    this.interrupted = readInterrupted(path);
    this.#path = path;
    this.#attempt(ftruncateSync);
  }

  /**
   * Runs `applyRows` with the rows' names on record. If it throws, the process is about to exit, so the names are
   * deliberately left in the file.
   */
  during(rows: readonly string[], applyRows: () => void): void {
    this.#attempt((file) => writeSync(file, `${JSON.stringify(rows)}\n`));
    applyRows();
    this.#attempt(ftruncateSync);
  }

  close(): void {
    if (this.#file !== undefined) closeSync(this.#file);
  }

  /** Runs `work` on the file, which is opened if necessary. Errors are ignored. */
  #attempt(work: (file: number) => void): void {
    try {
      work((this.#file ??= openSync(this.#path, "a+")));
    } catch {
      // The agent already reports an unwritable disk as a health warning.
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
    // The process died while writing the names, before it applied any row. This placeholder therefore names no row.
    return [`unreadable: ${messageOf(thrown)}`];
  }
}
