/**
 * A node's disk on real files, which SQLite writes and recovers. A power loss keeps everything synced and a random prefix of
 * the rest: the write-ahead log is truncated at any byte after the last sync.
 *
 * Each state of the disk has its own directory, since a process may still close its files after the power loss.
 */
import { copyFileSync, existsSync, mkdirSync, rmSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Rng } from "@patina/base";

const DATABASE = "state.db";
const LOG = "state.db-wal";

export class Disk {
  readonly #home: string;
  readonly #blank: Uint8Array | undefined;
  #life = 0;
  #syncedBytes = 0;
  /** The last boot number. Each process stores its own before it sends a packet. */
  #boot = 0;
  #copy: { readonly dir: string; readonly boot: number } | undefined;
  #copies = 0;

  /** `blank` is an empty database to start with. Without it, the first process creates one. */
  constructor(home: string, blank?: Uint8Array) {
    this.#home = home;
    this.#blank = blank;
    this.#makeBlank();
  }

  get databasePath(): string {
    return join(this.#dir, DATABASE);
  }

  get boot(): number {
    return this.#boot;
  }

  set boot(boot: number) {
    this.#boot = boot;
  }

  get hasCopy(): boolean {
    return this.#copy !== undefined;
  }

  /** Marks everything written so far as safe from a power loss. */
  markSynced(): void {
    this.#syncedBytes = this.#logBytes();
  }

  /**
   * Simulates a power loss while the database is open: the remaining files become the next state of the disk. The caller closes
   * the old database afterwards, and its last writes are lost. Returns true if any written data was lost.
   */
  losePower(rng: Rng): boolean {
    const before = this.#dir;
    const written = this.#logBytes();
    const kept = this.#syncedBytes + rng.below(Math.max(0, written - this.#syncedBytes) + 1);
    this.#begin(before);
    if (written === 0) return false;
    truncateSync(join(this.#dir, LOG), kept);
    this.#syncedBytes = kept;
    return kept < written;
  }

  /** Saves a copy of the present files. */
  keepCopy(): void {
    const dir = join(this.#home, `copy-${this.#copies++}`);
    copyFiles(this.#dir, dir);
    this.#copy = { dir, boot: this.#boot };
  }

  /** Restores the saved copy. The database must be closed. */
  restoreCopy(): void {
    if (this.#copy === undefined) return;
    this.#begin(this.#copy.dir);
    this.#boot = this.#copy.boot;
  }

  /** Takes over the copy that another machine has saved, and keeps its own boot number. */
  beginFrom(other: Disk): void {
    if (other.#copy !== undefined) this.#begin(other.#copy.dir);
  }

  /** Takes over another machine's files and boot number. */
  cloneFrom(other: Disk): void {
    this.#begin(other.#dir);
    this.#boot = other.#boot;
  }

  /** Drops the database. The next process starts without one. */
  abandon(): void {
    this.#life++;
    this.#syncedBytes = 0;
    this.#makeBlank();
  }

  /** Deletes the directories of earlier states. */
  discardOldLives(): void {
    for (let life = 0; life < this.#life; life++) {
      rmSync(join(this.#home, String(life)), { recursive: true, force: true });
    }
  }

  #makeBlank(): void {
    mkdirSync(this.#dir, { recursive: true });
    if (this.#blank !== undefined) writeFileSync(this.databasePath, this.#blank);
  }

  /** Starts a new state with the files of a directory. */
  #begin(files: string): void {
    this.#life++;
    copyFiles(files, this.#dir);
    this.#syncedBytes = this.#logBytes();
  }

  get #dir(): string {
    return join(this.#home, String(this.#life));
  }

  #logBytes(): number {
    return statSync(join(this.#dir, LOG), { throwIfNoEntry: false })?.size ?? 0;
  }
}

function copyFiles(from: string, to: string): void {
  mkdirSync(to, { recursive: true });
  for (const name of [DATABASE, LOG]) {
    if (existsSync(join(from, name))) copyFileSync(join(from, name), join(to, name));
  }
}
