/**
 * The connection to `followed.db`, the SQLite file in which a worker saves its subscribed apps for the next start. The
 * file is only a cache, so it is never repaired: any error deletes it, and the next `open` creates an empty one.
 */
import type { Daemon } from "@patina/daemon";
import { Database } from "@patina/sqlite";
import { CREATE_TABLES } from "./followed-tables.js";

/** To avoid waiting for the disk, the setup runs without syncs, and another thread checkpoints the log. */
const SCHEMA = `
  PRAGMA synchronous = OFF; PRAGMA journal_mode = WAL; PRAGMA wal_autocheckpoint = 0; PRAGMA cache_size = -1024;${CREATE_TABLES}
  PRAGMA synchronous = NORMAL;`;

interface Options {
  readonly path: string;
  readonly log: Pick<Daemon["log"], "warn">;
  readonly deleteFiles: (path: string) => void;
  /** Called when the file's contents are given up. */
  readonly onDiscarded: () => void;
}

export class FollowedDatabase {
  readonly #options: Options;
  #db: Database | undefined;
  #isDeletionPending = false;
  #hasLoggedFailure = false;

  constructor(options: Options) {
    this.#options = options;
  }

  /** The connection, if the file has been opened. */
  get connection(): Database | undefined {
    return this.#db;
  }

  open(): Database {
    if (this.#db !== undefined) return this.#db;
    // A discarded file must not be reused, or its outdated apps would count as current again.
    if (this.#isDeletionPending) this.#delete();
    this.#db = new Database(this.#options.path);
    return this.#db.exec(SCHEMA);
  }

  /** Runs `work`, and returns whether it succeeded. */
  discardOnError(work: () => void): boolean {
    try {
      work();
      this.#hasLoggedFailure = false;
      return true;
    } catch (err) {
      const { log, path } = this.#options;
      if (!this.#hasLoggedFailure)
        log.warn({ err, path }, "cannot save the subscribed apps for the next start, so the file will be recreated");
      this.#hasLoggedFailure = true;
      this.#discard();
      return false;
    }
  }

  #discard(): void {
    this.close();
    this.#db = undefined;
    this.#options.onDiscarded();
    try {
      this.#delete();
    } catch {
      // The disk is read-only. The next `open` tries again.
    }
  }

  #delete(): void {
    this.#isDeletionPending = true;
    this.#options.deleteFiles(this.#options.path);
    this.#isDeletionPending = false;
  }

  close(): void {
    this.#db?.close();
  }
}
