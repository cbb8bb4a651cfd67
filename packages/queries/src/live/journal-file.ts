/**
 * The file of the live queries' journal. It is written without syncs, which loses nothing when only the process dies. A journal that may
 * lack its last changes would give their numbers to other changes, so it is dropped: after a crash of the host, and if it is a copy.
 */
import { closeSync, fsyncSync, openSync, rmSync, statSync } from "node:fs";
import { messageOf } from "@patina/base";
import { bootId, newDbId } from "@patina/system";
import { Database } from "@patina/sqlite";

const FORMAT = 1;
/** Stands in place of the boot id once everything is on disk. */
const SYNCED = "synced";
const CACHE_KIB = 2048;

export class JournalFile {
  readonly #path: string;
  readonly #warn: (text: string) => void;
  #db = new Database(":memory:");

  constructor(path: string, warn: (text: string) => void) {
    this.#path = path;
    this.#warn = warn;
  }

  open(): Database {
    const boot = bootId() ?? newDbId();
    try {
      if (!this.#isComplete(boot)) {
        this.#remove();
        this.#db = new Database(this.#path);
      }
      this.#db.exec(`PRAGMA journal_mode = WAL; PRAGMA cache_size = -${CACHE_KIB}`);
      this.#mark(boot);
      return this.#db;
    } catch (thrown) {
      return this.replace(thrown);
    }
  }

  /** Goes on in memory. Throws if the file cannot be removed, since the next start would trust it. */
  replace(thrown: unknown): Database {
    this.#remove();
    this.#warn(
      `cannot use ${this.#path} (${messageOf(thrown)}): clients of live queries will start over after a restart`,
    );
    return (this.#db = new Database(":memory:"));
  }

  close(): void {
    if (this.#db.memory) return;
    this.#db.close(); // Moves the write-ahead log into the file.
    const file = openSync(this.#path, "r");
    fsyncSync(file);
    closeSync(file);
    this.#db = new Database(this.#path);
    this.#mark(SYNCED);
    this.#db.close();
  }

  #isComplete(boot: string): boolean {
    try {
      this.#db = new Database(this.#path, { fileMustExist: true });
      const marked = this.#db.prepare("SELECT 1 FROM mark WHERE file = ? AND boot IN (?, ?)");
      return marked.get(this.#identity(), boot, SYNCED) !== undefined;
    } catch {
      return false; // A missing or damaged journal is replaced like an outdated one.
    }
  }

  /** The mark is in the file itself, and on disk, before anything else is written. */
  #mark(boot: string): void {
    this.#db.exec("PRAGMA synchronous = FULL; CREATE TABLE IF NOT EXISTS mark (id INTEGER PRIMARY KEY, file, boot)");
    this.#db.prepare("REPLACE INTO mark VALUES (1, ?, ?)").run(this.#identity(), boot);
    this.#db.exec("PRAGMA wal_checkpoint(TRUNCATE); PRAGMA synchronous = OFF");
  }

  #identity(): string {
    const { ino, birthtimeNs } = statSync(this.#path, { bigint: true });
    return `${FORMAT} ${ino} ${birthtimeNs}`;
  }

  #remove(): void {
    this.#db.close();
    for (const suffix of ["", "-wal", "-shm"]) rmSync(this.#path + suffix, { force: true });
  }
}
