/** A file system in memory that can be filled completely. */
import { closeSync, mkdirSync, openSync, rmSync, statfsSync, writeSync } from "node:fs";
import { join } from "node:path";
import { run } from "./command.js";

const PIECE = Buffer.alloc(64 << 10);
const SMALLEST_BYTES = 512;
/** Room for what programs write while the file system shrinks. */
const SPARE_MEGABYTES = 64;

export class SmallDisk {
  readonly #dir: string;
  readonly #megabytes: number;
  readonly #ballast: string;

  /** Creates the directory and mounts the file system there. Works only in a sandbox. */
  constructor(dir: string, megabytes: number) {
    mkdirSync(dir, { recursive: true });
    run("mount", ["-t", "tmpfs", "-o", `size=${megabytes}m`, "none", dir]);
    this.#dir = dir;
    this.#megabytes = megabytes;
    this.#ballast = join(dir, "ballast");
  }

  /** Uses all remaining space. The file system shrinks first, so that this takes little memory. */
  fill(): void {
    const { blocks, bfree, bsize } = statfsSync(this.#dir);
    this.#resize(Math.ceil(((blocks - bfree) * bsize) / 2 ** 20) + SPARE_MEGABYTES);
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
    this.#resize(this.#megabytes);
  }

  remove(): void {
    run("umount", ["--lazy", this.#dir]);
  }

  #resize(megabytes: number): void {
    // Without root, the options that the kernel lists name a user whom the sandbox does not know.
    run("mount", ["--options-mode", "ignore", "-o", `remount,size=${megabytes}m`, this.#dir]);
  }
}
