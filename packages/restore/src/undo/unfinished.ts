/** Remembers when an undo began, until it has finished. A second attempt would otherwise also undo the writes since the first. */
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type Hlc, messageOf } from "@patina/base";
import { makeDirectoryDurably, removeDurably, writeDurably } from "@patina/system";

export class UnfinishedUndo {
  /** Undefined if this is the first attempt. */
  readonly began: Hlc | undefined;
  readonly #path: string;
  readonly #say: (message: string) => void;

  /** Attempts with an equal `what` are the same undo. */
  constructor(dir: string, what: unknown, say: (message: string) => void) {
    this.#path = join(dir, createHash("sha256").update(JSON.stringify(what)).digest("hex"));
    this.#say = say;
    const text = existsSync(this.#path) ? readFileSync(this.#path, "utf8") : "";
    this.began = /^\d+$/.test(text) ? BigInt(text) : undefined;
  }

  /** A home directory that cannot be written must not prevent a recovery. */
  note(began: Hlc): void {
    try {
      makeDirectoryDurably(dirname(this.#path));
      writeDurably(this.#path, String(began));
    } catch (thrown) {
      this.#say(`cannot note when this undo began, so give --until if you have to repeat it: ${messageOf(thrown)}`);
    }
  }

  forget(): void {
    if (existsSync(this.#path)) removeDurably(this.#path);
  }
}
