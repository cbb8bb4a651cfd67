/** A file system in memory that can be filled completely, or made read-only. */
import { closeSync, mkdirSync, openSync, rmSync, statfsSync, writeSync } from "node:fs";
import { join } from "node:path";
import { run } from "./command.ts";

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

  /** Leaves only about this much space. The file system shrinks first, so that this takes little memory. */
  fill(freeMegabytes = 0): void {
    const { blocks, bfree, bsize } = statfsSync(this.#dir);
    const usedMegabytes = Math.ceil(((blocks - bfree) * bsize) / 2 ** 20);
    if (freeMegabytes > 0) return this.#resize(usedMegabytes + freeMegabytes);
    this.#resize(usedMegabytes + SPARE_MEGABYTES);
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

  /** Makes it read-only. The kernel refuses that while a file is open for writing. */
  protect(): void {
    this.#remount("ro");
    this.#remount("bind,rw"); // Programs get a copy of the mount, whose own flag would outlast `clear`.
  }

  /** Makes it writable, and frees the space again, if the disk still has it in use. */
  clear(): void {
    this.#resize(this.#megabytes);
    rmSync(this.#ballast, { force: true });
  }

  remove(): void {
    run("umount", ["--lazy", this.#dir]);
  }

  #resize(megabytes: number): void {
    this.#remount(`rw,size=${megabytes}m`);
  }

  #remount(options: string): void {
    // Without root, the options that the kernel lists name a user whom the sandbox does not know.
    run("mount", ["--options-mode", "ignore", "-o", `remount,${options}`, this.#dir]);
  }
}
