/**
 * Opens and closes the SQLite file of the journal, from which clients of live queries (SQL subscriptions) resume after
 * a restart. The file is written without syncs, which loses nothing if only the process dies. After a crash of the
 * host, or in a copy of the file, the last changes may be missing, and their ids would be reused for other changes. The
 * file therefore records its inode and the host's boot id, and is discarded if they do not match. After a clean close,
 * any boot id is accepted.
 */
import { closeSync, fsyncSync, openSync, rmSync, statSync } from "node:fs";
import { messageOf } from "@patina/base";
import { bootId, newDbId } from "@patina/system";
import { Database } from "@patina/sqlite";

const FORMAT = 1;
/** Replaces the boot id after a clean close, when everything is on disk, so that the file also survives a reboot. */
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
    // If the system has no boot id, a random one is used, so that only a cleanly closed journal is trusted.
    const boot = bootId() ?? newDbId();
    try {
      if (!this.#openAndVerify(boot)) {
        this.#remove();
        this.#db = new Database(this.#path);
      }
      this.#db.exec(`PRAGMA journal_mode = WAL; PRAGMA cache_size = -${CACHE_KIB}`);
      this.#recordIdentity(boot);
      return this.#db;
    } catch (thrown) {
      return this.fallBackToMemory(thrown);
    }
  }

  /**
   * Deletes a failed journal, and returns an in-memory database instead. Throws if the file cannot be deleted, because
   * the next start would trust it.
   */
  fallBackToMemory(thrown: unknown): Database {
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
    this.#recordIdentity(SYNCED);
    this.#db.close();
  }

  /** Opens the existing file as `#db`, and returns whether it can be trusted to contain all changes. */
  #openAndVerify(boot: string): boolean {
    try {
      this.#db = new Database(this.#path, { fileMustExist: true });
      const marked = this.#db.prepare("SELECT 1 FROM mark WHERE file = ? AND boot IN (?, ?)");
      return marked.get(this.#identity(), boot, SYNCED) !== undefined;
    } catch {
      return false; // A missing or damaged journal is replaced like an outdated one.
    }
  }

  /** Records the file's identity and the boot id, and syncs them to the main file before anything else is written. */
  #recordIdentity(boot: string): void {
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
