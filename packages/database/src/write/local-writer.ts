/**
 * Commits the writes of this agent's clients, and turns them into changes for replication. A group of writes shares one
 * durable SQLite transaction. Each write goes through three steps, and is rolled back alone if one of them fails:
 *
 * 1. Find the rows that it changes, called pending rows. A write is a list of SQL statements, of whole objects
 *    (`rows`), or of changes of owner (`handoffs`), and each kind has its own class for this step.
 * 2. Check that this worker may write each row, and that the rows are within the size limits.
 * 3. Let `VersionWriter` store the rows under a new version (sequence number).
 *
 * For example, an UPDATE that matches three rows but alters only one yields a change with that one row. A write that
 * alters nothing succeeds without a version.
 */
import { AppError, type Write, type WriteOutcome } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { CapturedWrites } from "./captured-writes.js";
import type { DatabaseLimits } from "../sqlite/limits.js";
import type { HandoffWrites } from "./handoff-writes.js";
import { versionTag } from "./object.js";
import type { ObjectWrites } from "./object-writes.js";
import type { DroppedNames } from "../rows/dropped-names.js";
import type { MoveNotes } from "../tables/moves.js";
import { changedRow, type PendingRow } from "../rows/pending-row.js";
import type { TableRows } from "../rows/rows.js";
import { sqlError } from "../sqlite/sqlite-error.js";
import type { Transactions } from "../sqlite/transactions.js";
import type { WriteCounter } from "./write-counter.js";
import { checkApps, claimForOther, claimOf } from "./row-permissions.js";
import { checkLimits, withinLimits } from "./size-limits.js";
import { VersionWriter, type VersionWriterParts } from "./version-writer.js";

/** A connection that writes, with its statements by table. */
export interface WriteConnection {
  readonly transactions: Transactions;
  readonly rows: ReadonlyMap<string, TableRows>;
}

export interface LocalWriterParts extends VersionWriterParts {
  /** The connection whose triggers report touched rows, for groups that contain users' SQL. */
  readonly captured: WriteConnection;
  /** The connection without triggers, for groups in which all keys are known beforehand. */
  readonly plain: WriteConnection;
  readonly objects: ObjectWrites;
  readonly statements: CapturedWrites;
  readonly counter: WriteCounter;
  readonly handoffs: HandoffWrites;
  readonly moves: Pick<MoveNotes, "assertHere">;
  readonly dropped: DroppedNames;
  readonly limits: DatabaseLimits;
}

type ObjectsWrite = Extract<Write, { kind: "rows" }>;

export class LocalWriter {
  readonly #parts: LocalWriterParts;
  readonly #versionWriter: VersionWriter;

  constructor(parts: LocalWriterParts) {
    this.#parts = parts;
    this.#versionWriter = new VersionWriter(parts);
  }

  /**
   * Runs all writes in one durable transaction, and returns an outcome for each. A write that fails is rolled back
   * without affecting the others. Throws `store-failed` if the transaction could not be committed.
   */
  commit(writes: readonly Write[], wallMs: number): WriteOutcome[] {
    const { origins, self, captured, plain, limits } = this.#parts;
    const hasUserSql = writes.some(({ kind }) => kind === "statements");
    const connection = hasUserSql ? captured : plain;
    if (hasUserSql) this.#parts.statements.prepare();
    const work = (db: Database): WriteOutcome[] => {
      // Rows name their writer (origin) by a number, which `indexOf` assigns on first use. That must happen outside
      // any savepoint, so that a failed write does not undo it.
      origins.indexOf(self, db);
      return writes.map((write) => this.#runInSavepoint(connection, write, wallMs));
    };
    // An optimistic run first tries the whole group with the savepoints turned off. "FULL" syncs the commit to disk.
    return writes.every((write) => hardlyEverFails(write, limits))
      ? connection.transactions.runOptimistically("FULL", work)
      : connection.transactions.run("FULL", work);
  }

  #runInSavepoint(connection: WriteConnection, write: Write, wallMs: number): WriteOutcome {
    try {
      return connection.transactions.inSavepoint((db) => this.#run(connection, db, write, wallMs));
    } catch (thrown) {
      if (connection.transactions.isAbortedBy(thrown)) throw thrown;
      return { ok: false, error: thrown instanceof AppError ? thrown : sqlError(thrown) };
    }
  }

  #run(connection: WriteConnection, db: Database, write: Write, wallMs: number): WriteOutcome {
    const { statements, counter, handoffs, limits } = this.#parts;
    if (write.kind === "statements") {
      // Only a write with a deadline (`isLate`) has its cost counted and limited.
      const { isLate } = write;
      const budget = isLate === undefined ? undefined : { isLate, counter };
      const { pending, rowsAffected } = statements.run(write.statements, budget);
      return this.#createVersion(db, pending, rowsAffected, wallMs);
    }
    if (write.kind === "handoffs") {
      const pending = withinLimits(handoffs.pending(db, write.handoffs, connection.rows), limits);
      return this.#createVersion(db, pending, [pending.length], wallMs);
    }
    return this.#writeObjects(connection, db, write, wallMs);
  }

  #writeObjects(connection: WriteConnection, db: Database, write: ObjectsWrite, wallMs: number): WriteOutcome {
    const { objects, limits } = this.#parts;
    const pending = withinLimits(objects.pending(write.rows, connection.rows), limits);
    const { apps: appsAllowedByToken } = write;
    if (appsAllowedByToken !== undefined) checkApps(pending, appsAllowedByToken);
    const outcome = this.#createVersion(db, pending, [pending.length], wallMs);
    if (!outcome.ok) return outcome;
    // A write of exactly one object also returns the object's version tag, for later conditional writes.
    const onlyRow = write.rows.length === 1 ? write.rows[0] : undefined;
    if (onlyRow === undefined || onlyRow.deleted === true) return outcome;
    const { change } = outcome;
    const tag =
      change === undefined ? objects.tagOf(onlyRow, connection.rows) : versionTag(change.origin, change.version);
    return tag === undefined ? outcome : { ...outcome, tag };
  }

  /** Authorises the changed rows, stores them under a new version, and encodes the change for peers. */
  #createVersion(db: Database, wanted: readonly PendingRow[], rowsAffected: number[], wallMs: number): WriteOutcome {
    const pending = wanted.map((row) => this.#authorize(db, row, wallMs));
    if (pending.length === 0) return { ok: true, rowsAffected, change: undefined, rows: [] };
    checkLimits(pending, this.#parts.limits);
    const change = this.#versionWriter.write(db, pending, wallMs);
    return { ok: true, rowsAffected, change, rows: pending.map(changedRow) };
  }

  /** Throws unless this worker may write the row. A claim is a write that takes a row over from its owner. */
  #authorize(db: Database, row: PendingRow, wallMs: number): PendingRow {
    const { owners, moves, dropped } = this.#parts;
    const { rows: tableRows, key, values } = row;
    const claim = claimOf(row, owners.self.worker);
    // A machine that has moved to another region must not be recreated here, unless this worker claims it for itself.
    const needsMoveCheck = isCreation(row) && claim !== "for-this-worker";
    if (needsMoveCheck) moves.assertHere(tableRows.table.name, key, tableRows.appOf(key, values) ?? "", wallMs);
    const withoutDroppedColumns = dropped.removeFrom(row);
    if (claim === "for-other-worker") return claimForOther(owners, db, withoutDroppedColumns);
    return owners.authorize(db, withoutDroppedColumns);
  }
}

function isCreation({ before, state: after }: PendingRow): boolean {
  return before === undefined && after !== undefined;
}

/**
 * Whether a write is worth trying without a savepoint. Users' SQL can fail, conditions are meant to fail at times, and
 * a long list may change too many rows. Other writes of objects hardly ever fail.
 */
function hardlyEverFails(write: Write, { transactionRowsMax }: DatabaseLimits): boolean {
  if (write.kind !== "rows" || write.rows.length > transactionRowsMax) return false;
  return write.rows.every(({ condition }) => condition === undefined);
}
