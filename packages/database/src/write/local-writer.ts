/**
 * Commits the writes of this agent's clients. A group of writes shares one durable SQLite transaction, and savepoints
 * let one write fail without affecting the others. A group that is unlikely to fail is first tried without savepoints.
 *
 * For each write, it finds the rows that really change, checks them, and stores them under a new version. For example,
 * an UPDATE that matches three rows but alters only one is replicated as a change with that one row.
 */
import { AppError, matchesApp, type Write, type WriteOutcome } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { Owners } from "../owners/ownership.ts";
import type { DroppedNames } from "../rows/dropped-names.ts";
import { changedRow, type PendingRow } from "../rows/pending-row.ts";
import type { TableRows } from "../rows/rows.ts";
import type { DatabaseLimits } from "../sqlite/limits.ts";
import { sqlError } from "../sqlite/sqlite-error.ts";
import type { Transactions } from "../sqlite/transactions.ts";
import type { MoveNotes } from "../tables/moves.ts";
import { buildLateDeletion, type MissingRow } from "../workers/late-deletions.ts";
import type { CapturedWrites } from "./captured-writes.ts";
import type { HandoffWrites } from "./handoff-writes.ts";
import type { ObjectWrites } from "./object-writes.ts";
import { versionTag } from "./object.ts";
import { checkLimits, collectWithinLimits } from "./size-limits.ts";
import { type VersionWriterParts, writeVersion } from "./version-writer.ts";
import type { WriteCounter } from "./write-counter.ts";

type Tables = ReadonlyMap<string, TableRows>;
type ObjectsWrite = Extract<Write, { kind: "rows" }>;

/** One SQLite connection's transactions, and its access to each table's rows. */
interface WriteConnection {
  readonly transactions: Transactions;
  readonly rows: Tables;
}

interface LocalWriterParts extends VersionWriterParts {
  readonly statements: CapturedWrites;
  readonly handoffs: HandoffWrites;
  readonly objects: ObjectWrites;
  readonly counter: WriteCounter;
  readonly moves: Pick<MoveNotes, "assertNotMovedAway">;
  readonly dropped: DroppedNames;
  readonly limits: DatabaseLimits;
  /** The connection whose triggers report touched rows, for groups that contain users' SQL. */
  readonly captured: WriteConnection;
  /** The connection without triggers, for groups in which all keys are known beforehand. */
  readonly plain: WriteConnection;
}

export class LocalWriter {
  readonly #parts: LocalWriterParts;

  constructor(parts: LocalWriterParts) {
    this.#parts = parts;
  }

  /** Returns an outcome for each write. Throws `store-failed` if the transaction could not be committed. */
  commit(writes: readonly Write[], wallMs: number): WriteOutcome[] {
    const { origins, self, captured, plain, limits } = this.#parts;
    const hasUserSql = writes.some(({ kind }) => kind === "statements");
    const connection = hasUserSql ? captured : plain;
    if (hasUserSql) this.#parts.statements.confirmTriggers();
    const work = (db: Database): WriteOutcome[] => {
      // Assign this origin's local number before any savepoint, so that a failed write cannot roll the number back.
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
      return connection.transactions.inSavepoint((db) => this.#run(db, connection.rows, write, wallMs));
    } catch (thrown) {
      if (connection.transactions.isAbortedBy(thrown)) throw thrown;
      return { ok: false, error: thrown instanceof AppError ? thrown : sqlError(thrown) };
    }
  }

  #run(db: Database, tables: Tables, write: Write, wallMs: number): WriteOutcome {
    const { statements, counter, handoffs, limits } = this.#parts;
    if (write.kind === "statements") {
      // Only a write with a deadline (`isLate`) has its cost counted and limited.
      const { isLate } = write;
      const budget = isLate === undefined ? undefined : { isLate, counter };
      const { pending, rowsAffected } = statements.run(write.statements, budget);
      return this.#checkAndStore(db, pending, rowsAffected, wallMs);
    }
    if (write.kind === "handoffs") {
      const pending = collectWithinLimits(handoffs.prepareRows(db, write.handoffs, tables), limits);
      return this.#checkAndStore(db, pending, [pending.length], wallMs);
    }
    return this.#writeObjects(db, tables, write, wallMs);
  }

  #writeObjects(db: Database, tables: Tables, write: ObjectsWrite, wallMs: number): WriteOutcome {
    const { objects, limits, self, origins } = this.#parts;
    const missing: MissingRow[] = [];
    const pending = collectWithinLimits(
      objects.prepareRows(write.rows, tables, (row) => missing.push(row)),
      limits,
    );
    if (write.apps !== undefined) assertAppsAllowed(pending, write.apps);
    if (missing.length > 0) {
      const record = buildLateDeletion(db, missing, write.apps, `${self}:${origins.holding(self).head}`);
      pending.push(...objects.prepareRows(record, tables));
    }
    const outcome = this.#checkAndStore(db, pending, [pending.length], wallMs);
    if (!outcome.ok) return outcome;

    // A write of exactly one object also returns a tag for later conditional writes. If nothing has changed, that is
    // the object's existing tag.
    const onlyObject = write.rows.length === 1 ? write.rows[0] : undefined;
    if (onlyObject === undefined || onlyObject.deleted === true) return outcome;
    const { change } = outcome;
    const tag = change === undefined ? objects.tagOf(onlyObject, tables) : versionTag(change.origin, change.version);
    return tag === undefined ? outcome : { ...outcome, tag };
  }

  /** A write that alters nothing succeeds without a version. */
  #checkAndStore(db: Database, pending: readonly PendingRow[], rowsAffected: number[], wallMs: number): WriteOutcome {
    const authorized = pending.map((row) => this.#authorize(db, row, wallMs));
    if (authorized.length === 0) return { ok: true, rowsAffected, change: undefined, rows: [] };
    checkLimits(authorized, this.#parts.limits);
    const change = writeVersion(this.#parts, db, authorized, wallMs);
    return { ok: true, rowsAffected, change, rows: authorized.map(changedRow) };
  }

  /** Returns the row as it must be stored. Throws unless this worker may write it. */
  #authorize(db: Database, row: PendingRow, wallMs: number): PendingRow {
    const { owners, moves, dropped } = this.#parts;
    const { rows, key, values } = row;
    const claim = claimOf(row, owners.self.worker);
    // A machine that has moved to another region must not be recreated here, unless this worker claims it for itself.
    const needsMoveCheck = isCreation(row) && claim !== "for-this-worker";
    if (needsMoveCheck) moves.assertNotMovedAway(rows.table.name, key, rows.appOf(key, values) ?? "", wallMs);
    const withoutDroppedColumns = dropped.cleanLocalWrite(row);
    // Both calls below enforce the ownership rules, and add any change of owner to the row's metadata.
    if (claim === "for-other-worker") return claimForOther(owners, db, withoutDroppedColumns);
    return owners.authorize(db, withoutDroppedColumns);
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

function isCreation({ before, state }: PendingRow): boolean {
  return before === undefined && state !== undefined;
}

/** Returns whether the write is a claim and, if so, which worker gets the row. */
function claimOf(row: PendingRow, thisWorker: string): "none" | "for-this-worker" | "for-other-worker" {
  if (row.isClaim !== true) return "none";
  // A claim that names no owner, such as a deletion, is for this worker.
  const newOwner = row.rows.ownerOf(row.values) ?? thisWorker;
  return newOwner === thisWorker ? "for-this-worker" : "for-other-worker";
}

/** Claims a row and hands it over to another worker in one write, so that no reader sees it as this worker's. */
function claimForOther(owners: Owners, db: Database, row: PendingRow): PendingRow {
  // Suppose that iad-1 claims a row for iad-2. `authorize` lets a worker claim only for itself, so it gets a copy of
  // the values with "iad-1" in the owner column.
  const valuesWithThisOwner = row.values?.with(row.rows.table.ownerIndex, owners.self.worker);
  const authorizedClaim = owners.authorize(db, { ...row, values: valuesWithThisOwner });
  // Keep the takeover metadata that `authorize` has added, but store the original values, which name "iad-2".
  return { ...authorizedClaim, values: row.values };
}

/** Enforces a token's restriction to certain apps. Each row must match both before and after the write. */
function assertAppsAllowed(pending: readonly PendingRow[], patterns: readonly string[]): void {
  for (const { rows, key, values, before, appBefore } of pending) {
    const isAllowedBefore = before === undefined || matchesApp(patterns, appBefore);
    const isAllowedAfter = values === undefined || matchesApp(patterns, rows.appOf(key, values));
    if (isAllowedBefore && isAllowedAfter) continue;
    throw new AppError("right-missing", `a row of ${rows.table.name} does not belong to ${patterns.join(", ")}`, {
      hint: "Nothing was written. Use a token whose --apps include the row's app.",
      details: { right: "write" },
    });
  }
}
