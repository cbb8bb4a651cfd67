/**
 * Reads and writes a small JSON file that is validated against a schema. A router keeps its switches and its
 * quarantined index rows in such files. The file is always replaced atomically, so a reader never sees half of it.
 */
import { existsSync, readFileSync } from "node:fs";
import { AppError, messageOf } from "@patina/base";
import { writeDurably } from "@patina/system";
import { z } from "zod";

export class JsonStateFile<T> {
  readonly path: string;
  readonly #schema: z.ZodType<T>;
  #text: string | undefined;

  constructor(path: string, schema: z.ZodType<T>) {
    this.path = path;
    this.#schema = schema;
  }

  /**
   * Returns the file's value, or undefined if it has not changed since it was last read or written. Returns `absent` if
   * the file is missing. Throws `config-invalid`.
   */
  readIfChanged(absent: T): T | undefined {
    const text = existsSync(this.path) ? readFileSync(this.path, "utf8") : undefined;
    const isSame = text === this.#text;
    this.#text = text; // Record a missing file too, so that it counts as changed when it reappears.
    if (text === undefined) return absent;
    if (isSame) return undefined;
    try {
      return this.#schema.parse(JSON.parse(text));
    } catch (cause) {
      this.#text = undefined; // An invalid file must fail at every read, or it would seem to have been fixed.
      const why = cause instanceof z.ZodError ? z.prettifyError(cause) : messageOf(cause);
      throw new AppError("config-invalid", `${this.path} is invalid: ${why}`, {
        cause,
        hint: "Correct the file, or remove it.",
      });
    }
  }

  /** Waits until the file is on disk. Throws `store-failed`. */
  write(value: T): void {
    const text = stateFileText(value);
    try {
      writeDurably(this.path, text);
    } catch (cause) {
      throw new AppError("store-failed", `cannot write ${this.path}: ${messageOf(cause)}`, {
        cause,
        hint: "Free space on that disk, or make it writable.",
      });
    }
    this.#text = text;
  }
}

export function stateFileText(value: unknown): string {
  return `${JSON.stringify(value, undefined, 2)}\n`;
}
