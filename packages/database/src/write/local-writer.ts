/**
 * Commits the writes of this agent's clients, and turns them into changes for replication. A group of writes shares one
 * durable SQLite transaction, and each write that changes something gets its own version (sequence number). The writer
 * checks ownership and size limits, gives each row a timestamp, and updates the change log and the digest. It encodes
 * the change inside the transaction, so the rows need not be read again to be sent.
 */
import {
  AppError,
  type Change,
  type Hlc,
  type HlcClock,
  matchesApp,
  type OriginId,
  Ranges,
  type Write,
  type WriteOutcome,
} from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { CapturedWrites } from "./captured-writes.js";
import { nextLink } from "../log/hash-chain.js";
import type { ChangeLog } from "../log/change-log.js";
import type { Digest } from "../log/digest.js";
import type { DatabaseLimits } from "../sqlite/limits.js";
import type { HandoffWrites } from "./handoff-writes.js";
import { versionTag } from "./object.js";
import type { ObjectWrites } from "./object-writes.js";
import { noteLink } from "../log/kept-links.js";
import type { DroppedNames } from "../rows/dropped-names.js";
import type { MoveNotes } from "../tables/moves.js";
import type { Origins } from "../log/origins.js";
import type { Owners } from "../owners/ownership.js";
import { changedRow, type PendingRow } from "../rows/pending-row.js";
import { encodeBody, rowHash } from "../rows/row-codec.js";
import type { TableRows } from "../rows/rows.js";
import { sqlError } from "../sqlite/sqlite-error.js";
import type { Transactions } from "../sqlite/transactions.js";
import type { WriteCounter } from "./write-counter.js";

/** A connection that writes, with its statements by table. */
export interface WriteConnection {
  readonly transactions: Transactions;
  readonly rows: ReadonlyMap<string, TableRows>;
}

export interface LocalWriterParts {
  /** The connection with capture triggers, for groups that contain users' SQL. */
  readonly captured: WriteConnection;
  /** The connection without triggers, for groups in which all keys are known beforehand. */
  readonly plain: WriteConnection;
  readonly objects: ObjectWrites;
  readonly statements: CapturedWrites;
  readonly counter: WriteCounter;
  readonly handoffs: HandoffWrites;
  readonly owners: Owners;
  readonly moves: Pick<MoveNotes, "assertHere">;
  readonly dropped: DroppedNames;
  readonly log: ChangeLog;
  readonly origins: Origins;
  readonly digest: Digest;
  readonly clock: HlcClock;
  readonly self: OriginId;
  readonly limits: DatabaseLimits;
}

export class LocalWriter {
  readonly #parts: LocalWriterParts;

  constructor(parts: LocalWriterParts) {
    this.#parts = parts;
  }

  /**
   * Runs all writes in one durable transaction, and returns an outcome for each. A write that fails is rolled back
   * without affecting the others. Throws `store-failed` if the transaction could not be committed.
   */
  commit(writes: readonly Write[], wallMs: number): WriteOutcome[] {
    const { origins, self, captured, plain, limits } = this.#parts;
    const connection = writes.every(({ kind }) => kind !== "statements") ? plain : captured;
    if (connection === captured) this.#parts.statements.prepare();
    const work = (db: Database): WriteOutcome[] => {
      // The origin's index is assigned outside any savepoint, so that a failed write does not undo it.
      origins.indexOf(self, db);
      return writes.map((write) => this.#outcome(connection, write, wallMs));
    };
    return writes.every((write) => hardlyEverFails(write, limits))
      ? connection.transactions.runOptimistically("FULL", work)
      : connection.transactions.run("FULL", work);
  }

  #outcome(connection: WriteConnection, write: Write, wallMs: number): WriteOutcome {
    try {
      return connection.transactions.inSavepoint((db) => this.#run(connection, db, write, wallMs));
    } catch (thrown) {
      if (connection.transactions.isAbortedBy(thrown)) throw thrown;
      return { ok: false, error: thrown instanceof AppError ? thrown : sqlError(thrown) };
    }
  }

  #run(connection: WriteConnection, db: Database, write: Write, wallMs: number): WriteOutcome {
    const { objects, statements, counter, handoffs, limits } = this.#parts;
    if (write.kind === "statements") {
      // Only a write with a deadline (`isLate`) has its cost counted and limited.
      const { isLate } = write;
      const { pending, rowsAffected } = statements.run(write.statements, isLate && { isLate, counter });
      return this.#createVersion(db, pending, rowsAffected, wallMs);
    }
    if (write.kind === "handoffs") {
      const pending = withinLimits(handoffs.pending(db, write.handoffs, connection.rows), limits);
      return this.#createVersion(db, pending, [pending.length], wallMs);
    }
    const pending = withinLimits(objects.pending(write.rows, connection.rows), limits);
    if (write.apps !== undefined) checkApps(pending, write.apps);
    const outcome = this.#createVersion(db, pending, [pending.length], wallMs);
    // A write of exactly one object also returns the object's version tag, for later conditional writes.
    const [firstRow, secondRow] = write.rows;
    if (!outcome.ok || firstRow === undefined || secondRow !== undefined || firstRow.deleted === true) return outcome;
    const { change } = outcome;
    const tag =
      change === undefined ? objects.tagOf(firstRow, connection.rows) : versionTag(change.origin, change.version);
    return tag === undefined ? outcome : { ...outcome, tag };
  }

  /** Authorises the changed rows, stores them under a new version, and encodes the change for peers. */
  #createVersion(db: Database, wanted: readonly PendingRow[], rowsAffected: number[], wallMs: number): WriteOutcome {
    const { owners, moves, dropped } = this.#parts;
    const { worker } = owners.self;
    const pending = wanted.map((row) => {
      const isClaimForOtherWorker = row.isClaim === true && (row.rows.ownerOf(row.values) ?? worker) !== worker;
      // A machine that has moved to another region must not be recreated here, unless this worker claims it for itself.
      const needsMoveCheck =
        row.before === undefined && row.state !== undefined && (row.isClaim !== true || isClaimForOtherWorker);
      if (needsMoveCheck)
        moves.assertHere(row.rows.table.name, row.key, row.rows.appOf(row.key, row.values) ?? "", wallMs);
      const withoutDroppedColumns = dropped.removeFrom(row);
      return isClaimForOtherWorker
        ? claimForOther(owners, db, withoutDroppedColumns)
        : owners.authorize(db, withoutDroppedColumns);
    });
    if (pending.length === 0) return { ok: true, rowsAffected, change: undefined, rows: [] };
    checkLimits(pending, this.#parts.limits);
    const { origins, clock, self, log } = this.#parts;
    const version = origins.holding(self).head + 1;
    const hlc = clock.tick(wallMs);
    const origin = origins.indexOf(self, db);
    const hashes = pending.map((row) => this.#writeRow(row, row.hlc ?? hlc, origin, version));
    for (const row of pending) owners.noteWritten(db, row);
    const keys = pending.map(({ rows, keyBytes }) => ({ table: rows.table.name, key: keyBytes }));
    log.append(db, origin, version, keys);
    // From here on, only the commit itself can fail, so it is safe to update the in-memory state.
    this.#updateDigestAndRowCount(pending, hashes);
    origins.hold(self, Ranges.of(version, version), hlc, db);
    const changes = pending.map(({ rows, keyBytes, epoch, hlc: explicitHlc, state, appBefore: app, mark }) => {
      return { table: rows.table.name, key: keyBytes, epoch, hlc: explicitHlc ?? hlc, state, app, ...mark };
    });
    const body = encodeBody(changes, hlc);
    // Extend this origin's hash chain, by which peers detect a cloned database. There is no link if its end is unknown.
    const previousLink = origins.link(self);
    const link = previousLink && nextLink(previousLink, { version, hlc, body });
    origins.setLink(self, link);
    if (link !== undefined) noteLink(db, link);
    const change: Change = { origin: self, version, hlc, body, ...(link && { chain: link.chain }) };
    return { ok: true, rowsAffected, change, rows: pending.map(changedRow) };
  }

  /** Writes the row with its clock. Returns the new hash; undefined for a deletion. */
  #writeRow(row: PendingRow, hlc: Hlc, origin: number, version: number): bigint | undefined {
    const { rows, key, keyBytes, epoch, state, values, todo } = row;
    if (state === undefined || values === undefined) {
      if (todo === "delete") rows.delete(key);
      rows.clearUnknown(keyBytes);
      rows.putTombstone(keyBytes, { epoch, hlc, origin, version }, row.appBefore);
      return undefined;
    }
    const hash = rowHash(rows.table.name, keyBytes, { epoch, hlc, origin: this.#parts.self, version }, state);
    const clock = { epoch, hlc, origin, version, hash };
    if (todo === "insert") rows.upsert(key, values, clock);
    else if (typeof todo === "object") rows.update(key, todo.update, values, clock);
    else rows.stamp(key, clock);
    rows.clearUnknown(keyBytes, row.unknownColumns);
    // If the row changes its app, the old app must keep this timestamp. A recreated row's old app is in its tombstone.
    const isRecreated = row.hasTombstone && rows.table.appColumn !== undefined;
    const appBefore = isRecreated ? rows.tombstone(keyBytes)?.app : row.appBefore;
    rows.noteAppLeft(appBefore, rows.appOf(key, values), hlc);
    if (row.hasTombstone) rows.dropTombstone(keyBytes);
    return hash;
  }

  /** `hashes[i]` is the new hash of `pending[i]`, or undefined if that row is deleted. */
  #updateDigestAndRowCount(pending: readonly PendingRow[], hashes: readonly (bigint | undefined)[]): void {
    const { digest, log } = this.#parts;
    pending.forEach(({ rows, keyBytes, before, state }, i) => {
      // This is 1 for a new row, -1 for a deleted one, and otherwise 0.
      log.noteGrowth(Number(state !== undefined) - Number(before !== undefined));
      const hashDifference = (hashes[i] ?? 0n) - (before?.hash ?? 0n);
      digest.add(rows.table.name, keyBytes, hashDifference);
    });
  }
}

/** Claims a row and hands it over to another worker in one write, so that no reader sees it as this worker's. */
function claimForOther(owners: Owners, db: Database, row: PendingRow): PendingRow {
  const valuesWithThisOwner = row.values?.with(row.rows.table.ownerIndex, owners.self.worker);
  return { ...owners.authorize(db, { ...row, values: valuesWithThisOwner }), values: row.values };
}

/**
 * Whether a write is worth trying without a savepoint. Users' SQL can fail, conditions are meant to fail at times, and
 * a long list may change too many rows. Other writes of objects hardly ever fail.
 */
function hardlyEverFails(write: Write, { transactionRowsMax }: DatabaseLimits): boolean {
  if (write.kind !== "rows" || write.rows.length > transactionRowsMax) return false;
  return write.rows.every(({ condition }) => condition === undefined);
}

/** Enforces a token's restriction to certain apps. Each row must match both before and after the write. */
function checkApps(pending: readonly PendingRow[], patterns: readonly string[]): void {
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

function tooLarge(what: string): AppError {
  return new AppError("transaction-too-large", `the transaction ${what}`, {
    hint: "Split it, or stream the objects to /v1/tables/TABLE/rows as application/x-ndjson: that has no limit.",
  });
}

/**
 * Collects the changed rows, and stops at the first row that exceeds a limit, so that no work is spent on the rest.
 * Throws `transaction-too-large` or `row-too-large`.
 */
function withinLimits(changed: Iterable<PendingRow>, limits: DatabaseLimits): PendingRow[] {
  const { transactionRowsMax, transactionBytesMax, rowBytesMax } = limits;
  const pending: PendingRow[] = [];
  let bytes = 0;
  for (const row of changed) {
    pending.push(row);
    if (pending.length > transactionRowsMax) throw tooLarge(`changes more than ${transactionRowsMax} rows`);
    bytes += checkedSize(row, rowBytesMax);
    if (bytes > transactionBytesMax) throw tooLarge(`changes more than ${transactionBytesMax} bytes of rows`);
  }
  return pending;
}

/** Throws `transaction-too-large` and `row-too-large`. */
export function checkLimits(pending: readonly PendingRow[], limits: DatabaseLimits): void {
  const { transactionRowsMax, transactionBytesMax, rowBytesMax } = limits;
  if (pending.length > transactionRowsMax)
    throw tooLarge(`changes ${pending.length} rows; at most ${transactionRowsMax} are allowed`);
  const bytes = pending.reduce((sum, row) => sum + checkedSize(row, rowBytesMax), 0);
  if (bytes > transactionBytesMax)
    throw tooLarge(`changes ${bytes} bytes of rows; at most ${transactionBytesMax} are allowed`);
}

function checkedSize({ rows, keyBytes, state }: PendingRow, rowBytesMax: number): number {
  const bytes = keyBytes.length + (state?.length ?? 0);
  if (bytes <= rowBytesMax) return bytes;
  const message = `a row of ${rows.table.name} has ${bytes} bytes; at most ${rowBytesMax} are allowed`;
  throw new AppError("row-too-large", message, { hint: "Keep large values in object storage and a link here." });
}
