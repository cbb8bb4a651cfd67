/**
 * Commits the writes of this agent's clients. A group of writes shares one durable SQLite transaction, and savepoints
 * let one write fail without affecting the others. A group that is unlikely to fail is first tried without savepoints.
 */
import { AppError, type Write, type WriteOutcome } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { DatabaseLimits } from "../sqlite/limits.js";
import type { TableRows } from "../rows/rows.js";
import { sqlError } from "../sqlite/sqlite-error.js";
import type { Transactions } from "../sqlite/transactions.js";
import { WriteRunner, type WriteRunnerParts } from "./write-runner.js";

/** One SQLite connection's transactions, and its access to each table's rows. */
export interface WriteConnection {
  readonly transactions: Transactions;
  readonly rows: ReadonlyMap<string, TableRows>;
}

export interface LocalWriterParts extends WriteRunnerParts {
  /** The connection whose triggers report touched rows, for groups that contain users' SQL. */
  readonly captured: WriteConnection;
  /** The connection without triggers, for groups in which all keys are known beforehand. */
  readonly plain: WriteConnection;
}

export class LocalWriter {
  readonly #parts: LocalWriterParts;
  readonly #runner: WriteRunner;

  constructor(parts: LocalWriterParts) {
    this.#parts = parts;
    this.#runner = new WriteRunner(parts);
  }

  /** Returns an outcome for each write. Throws `store-failed` if the transaction could not be committed. */
  commit(writes: readonly Write[], wallMs: number): WriteOutcome[] {
    const { origins, self, captured, plain, limits } = this.#parts;
    const hasUserSql = writes.some(({ kind }) => kind === "statements");
    const connection = hasUserSql ? captured : plain;
    // A table's triggers are created inside the first transaction that needs them, so a rollback removes them again.
    // Between transactions, note which triggers have survived, so that statements need not keep checking for them.
    if (hasUserSql) this.#parts.statements.confirmTriggers();
    const work = (db: Database): WriteOutcome[] => {
      // Rows name their writer (origin) by a local number. Assign this agent's number before any
      // savepoint, so that a failed write cannot roll the number back.
      origins.getOrAssignIndex(self, db);
      return writes.map((write) => this.#runInSavepoint(connection, write, wallMs));
    };
    // If no write is likely to fail, run optimistically: `inSavepoint` then creates no savepoints. If a write does
    // fail, the whole group is rolled back, and runs again with savepoints. "FULL" syncs the commit to disk.
    return writes.every((write) => hardlyEverFails(write, limits))
      ? connection.transactions.runOptimistically("FULL", work)
      : connection.transactions.run("FULL", work);
  }

  #runInSavepoint(connection: WriteConnection, write: Write, wallMs: number): WriteOutcome {
    try {
      return connection.transactions.inSavepoint((db) => this.#runner.run(db, connection.rows, write, wallMs));
    } catch (thrown) {
      if (connection.transactions.isAbortedBy(thrown)) throw thrown;
      return { ok: false, error: thrown instanceof AppError ? thrown : sqlError(thrown) };
    }
  }
}

/**
 * Whether a write is worth trying without a savepoint. Three kinds of write can be expected to fail: users' SQL, writes
 * with a condition, and writes with more rows than the limit. Other writes of whole rows hardly ever fail.
 */
function hardlyEverFails(write: Write, { transactionRowsMax }: DatabaseLimits): boolean {
  if (write.kind !== "rows" || write.rows.length > transactionRowsMax) return false;
  return write.rows.every(({ condition }) => condition === undefined);
}
