/**
 * Writes the rows that an import has rejected to a separate file. The rows keep their original form, and a CSV file's
 * header is repeated, so that the user can correct the file and import it again.
 */
import { closeSync, openSync, rmSync, writeFileSync } from "node:fs";
import { AppError, messageOf } from "@patina/base";

const LINE_END = Buffer.from("\n");

export class RejectsFile {
  readonly #path: string;
  readonly #file: number;
  #header: Uint8Array | undefined;
  #isEmpty = true;

  /** Throws `bad-request` if the file exists: it may be the input, or have rows that are not corrected yet. */
  constructor(path: string) {
    this.#path = path;
    this.#file = this.#attempt(() => openSync(path, "wx"));
  }

  /** Sets the CSV header line, which is written before the first rejected row. */
  setHeader(bytes: Uint8Array): void {
    this.#header = bytes;
  }

  add(row: Uint8Array): void {
    const header = this.#isEmpty && this.#header !== undefined ? [this.#header, LINE_END] : [];
    this.#attempt(() => writeFileSync(this.#file, Buffer.concat([...header, row, LINE_END])));
    this.#isEmpty = false;
  }

  /** Closes the file, and deletes it if no row was rejected. */
  close(): void {
    closeSync(this.#file);
    if (this.#isEmpty) rmSync(this.#path);
  }

  #attempt<T>(write: () => T): T {
    try {
      return write();
    } catch (cause) {
      throw new AppError("bad-request", `cannot write rejected rows to ${this.#path}: ${messageOf(cause)}`, {
        cause,
        hint: "Name a file that does not exist yet, where you can write and the disk has room.",
      });
    }
  }
}
