/**
 * Remembers when a `patina region undo` began, in a file on the workstation, until it has finished. An undo reverts the
 * writes made up to its start. If it is interrupted and run again, it must use the original start time, or it would
 * also revert the good writes made between the two attempts.
 */
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { AppError, type Hlc, messageOf } from "@patina/base";
import { makeDirectoryDurably, removeDurably, writeDurably } from "@patina/system";

export class UnfinishedUndo {
  /** When the first attempt began, or undefined if this is the first attempt. */
  readonly began: Hlc | undefined;
  readonly #path: string;
  readonly #say: (message: string) => void;

  /** Attempts count as the same undo if their `identity` is equal as JSON. Throws if the saved time is damaged. */
  constructor(dir: string, identity: unknown, say: (message: string) => void) {
    this.#path = join(dir, createHash("sha256").update(JSON.stringify(identity)).digest("hex"));
    this.#say = say;
    this.began = existsSync(this.#path) ? readStart(this.#path) : undefined;
  }

  /** A failure is only reported, because an unwritable home directory must not prevent a recovery. */
  saveStartTime(began: Hlc): void {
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

function readStart(path: string): Hlc {
  const text = readFileSync(path, "utf8");
  // A current timestamp has 18 digits, so a shorter one was truncated. A region without any writes is at 0.
  if (/^(0|\d{18})$/.test(text)) return BigInt(text);
  throw new AppError(
    "bad-request",
    `cannot continue an unfinished undo, because its start time in ${path} is damaged`,
    {
      hint: "Nothing was changed. Delete that file, and run the command again with --until set to the time of the first attempt.",
    },
  );
}
