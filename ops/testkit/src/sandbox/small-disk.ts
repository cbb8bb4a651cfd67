/** A file system of a few megabytes that can be filled completely. */
import { closeSync, mkdirSync, openSync, rmSync, writeSync } from "node:fs";
import { join } from "node:path";
import { run } from "./command.js";

const PIECE = Buffer.alloc(64 << 10);
const SMALLEST_BYTES = 512;

export class SmallDisk {
  readonly #ballast: string;

  /** Creates the directory and mounts the file system there. Works only in a sandbox. */
  constructor(dir: string, megabytes: number) {
    mkdirSync(dir, { recursive: true });
    run("mount", ["-t", "tmpfs", "-o", `size=${megabytes}m`, "none", dir]);
    this.#ballast = join(dir, "ballast");
  }

  /** Uses all remaining space. */
  fill(): void {
    const file = openSync(this.#ballast, "w");
    for (let bytes = PIECE.length; bytes >= SMALLEST_BYTES;) {
      try {
        writeSync(file, PIECE, 0, bytes);
      } catch (thrown) {
        if ((thrown as NodeJS.ErrnoException).code !== "ENOSPC") throw thrown;
        bytes /= 2;
      }
    }
    closeSync(file);
  }

  /** Frees the space again, if the disk still has it in use. */
  clear(): void {
    rmSync(this.#ballast, { force: true });
  }
}
