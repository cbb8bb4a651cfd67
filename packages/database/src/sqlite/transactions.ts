/**
 * Runs transactions and savepoints on one SQLite connection. It also keeps the in-memory mirrors of tables, such as the
 * digest, consistent with the file: they are written before each commit, and reloaded after a rollback.
 *
 * Each transaction chooses its own durability. A FULL transaction syncs the write-ahead log before it returns, which
 * also makes all earlier NORMAL transactions durable.
 */
import type { Database, PreparedStatement } from "@patina/sqlite";
import { SharedStatement } from "./shared-statement.ts";
import { isFatal, transactionError } from "./sqlite-error.ts";

/** `FULL` survives a power loss, `NORMAL` only a crash of the process. */
export type Durability = "FULL" | "NORMAL";

/** An object that mirrors part of the database in memory and is written with each transaction. */
export interface Mirror {
  flush(db: Database): void;
  reload(): void;
}

/** Whether everything committed so far would survive a power loss. Shared by all connections to a file. */
export interface SyncState {
  isDurable: boolean;
}

const TOTAL_CHANGES = new SharedStatement("SELECT total_changes()", (statement) => statement.pluck());

/** The rows that this connection has written so far. */
export function totalChanges(db: Database): number {
  return TOTAL_CHANGES.on(db).get() as number;
}

/** Signals that a step of `runOptimistically` failed without a savepoint, so the whole transaction must run again. */
class PartFailed extends Error {}

export class Transactions {
  readonly #db: Database;
  readonly #mirrors: readonly Mirror[];
  readonly #begin: PreparedStatement;
  readonly #beginReading: PreparedStatement;
  readonly #commit: PreparedStatement;
  readonly #savepoint: PreparedStatement;
  readonly #release: PreparedStatement;
  readonly #sync: SyncState;
  /** The connection's current `synchronous` setting, remembered so that it is changed only when necessary. */
  #durability: Durability | undefined;
  /** False during the first attempt of `runOptimistically`, in which `inSavepoint` creates no savepoints. */
  #hasSavepoints = true;

  constructor(db: Database, mirrors: readonly Mirror[], sync: SyncState) {
    this.#db = db;
    this.#sync = sync;
    this.#mirrors = mirrors;
    this.#begin = db.prepare("BEGIN IMMEDIATE");
    this.#beginReading = db.prepare("BEGIN");
    this.#commit = db.prepare("COMMIT");
    this.#savepoint = db.prepare("SAVEPOINT one");
    this.#release = db.prepare("RELEASE one");
  }

  /** Whether this error ends the whole transaction, not just the part that threw it. */
  isAbortedBy(thrown: unknown): boolean {
    return isFatal(thrown) || thrown instanceof PartFailed || !this.#db.inTransaction;
  }

  /** Commits all of `work` or nothing. Throws `store-busy` or `store-failed` if the commit fails. */
  run<T>(durability: Durability, work: (db: Database) => T): T {
    try {
      this.#setDurability(durability);
      this.#begin.run();
      const isDurable = durability === "FULL";
      // After a write, the file is durable exactly if this transaction was FULL. A transaction that writes nothing
      // syncs nothing, and must leave the flag alone. Rows are therefore counted, but only if the flag could change.
      const mayChangeFlag = this.#sync.isDurable !== isDurable;
      const rowsWrittenBefore = mayChangeFlag ? totalChanges(this.#db) : 0;
      const result = work(this.#db);
      for (const mirror of this.#mirrors) mirror.flush(this.#db);
      const changesDurability = mayChangeFlag && totalChanges(this.#db) > rowsWrittenBefore;
      this.#commit.run();
      if (changesDurability) this.#sync.isDurable = isDurable;
      return result;
    } catch (thrown) {
      if (this.#db.inTransaction) this.#db.exec("ROLLBACK");
      for (const mirror of this.#mirrors) mirror.reload();
      throw thrown instanceof PartFailed ? thrown : transactionError(thrown);
    }
  }

  /** Reads from one snapshot, and locks the file only once. Throws what `work` throws. */
  read<T>(work: () => T): T {
    this.#beginReading.run();
    try {
      return work();
    } finally {
      if (this.#db.inTransaction) this.#commit.run();
    }
  }

  /**
   * Like `run`, for work whose `inSavepoint` steps hardly ever fail. Savepoints cost a tenth of a small write's time,
   * so the work first runs without them. If a step fails, the work is rolled back and runs again with savepoints, so it
   * must be repeatable.
   */
  runOptimistically<T>(durability: Durability, work: (db: Database) => T): T {
    this.#hasSavepoints = false;
    try {
      return this.run(durability, work);
    } catch (thrown) {
      if (!(thrown instanceof PartFailed)) throw thrown;
    } finally {
      this.#hasSavepoints = true;
    }
    return this.run(durability, work);
  }

  /**
   * Runs `work` atomically within the current transaction, and rethrows its error. Use `isAbortedBy` to find out
   * whether the transaction can continue after that error.
   */
  inSavepoint<T>(work: (db: Database) => T): T {
    if (!this.#hasSavepoints) return this.#withoutSavepoint(work);
    this.#savepoint.run();
    try {
      const result = work(this.#db);
      this.#release.run();
      return result;
    } catch (thrown) {
      if (this.#db.inTransaction) this.#db.exec("ROLLBACK TO one; RELEASE one");
      throw thrown;
    }
  }

  #withoutSavepoint<T>(work: (db: Database) => T): T {
    try {
      return work(this.#db);
    } catch (cause) {
      throw this.isAbortedBy(cause) ? cause : new PartFailed("a part of a transaction failed", { cause });
    }
  }

  #setDurability(durability: Durability): void {
    if (this.#durability === durability) return;
    this.#db.pragma(`synchronous = ${durability}`);
    this.#durability = durability;
  }
}
