/**
 * Merges one row of a replicated change into the local database, on behalf of `RemoteApplier`. It reads the row's local
 * state, lets `resolve` decide which of the two states wins, and writes the incoming state if that wins.
 *
 * The in-memory digest and clock are not updated here. The caller updates them from the returned `MergedRow` once all
 * rows of the change are written, because the change can still be rolled back until then.
 */
import {
  type Change,
  type ChangedRow,
  type Hlc,
  MalformedError,
  type OwnershipConflict,
  type SqlValue,
  type Stamp,
} from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { Origins } from "../log/origins.js";
import type { Owners } from "../owners/ownership.js";
import { resolve, type RowState } from "../owners/resolve.js";
import type { DroppedNames } from "../rows/dropped-names.js";
import { keepIfOwn } from "../rows/kept-rows.js";
import {
  decodeKey,
  type DecodedState,
  decodeState,
  encodeKey,
  NO_TABLE,
  rowHash,
  type RowChange,
} from "../rows/row-codec.js";
import type { Clock, HashedClock, StoredRow, TableRows } from "../rows/rows.js";
import { dropTombstone, putTombstone, readTombstone, type Tombstone } from "../rows/tombstones.js";
import type { UnknownRow, UnknownRows } from "../rows/unknown-rows.js";
import type { DatabaseLimits } from "../sqlite/limits.js";

export interface RowMergerParts {
  readonly db: Database;
  readonly rows: ReadonlyMap<string, TableRows>;
  readonly unknownRows: UnknownRows;
  readonly dropped: DroppedNames;
  readonly origins: Origins;
  readonly owners: Owners;
  readonly limits: DatabaseLimits;
}

export interface MergedRow {
  readonly table: string;
  readonly key: Uint8Array;
  /**
   * The row's timestamp, which may be later than its change's. The local clock must advance past it, so that a later
   * local write wins.
   */
  readonly observed: Hlc;
  /** The amount to add to the digest: the row's new hash minus its old hash. */
  readonly difference: bigint;
  /** 1 for a new row, -1 for a deleted one, and otherwise 0. */
  readonly growth: number;
  /** The change as readers of the table see it; undefined while the table is unknown. */
  readonly visible: ChangedRow | undefined;
}

export interface MergeOutcome {
  /** Undefined if the local state won, or the row's table was dropped. */
  readonly merged: MergedRow | undefined;
  readonly conflicts: readonly OwnershipConflict[];
}

interface IncomingRow {
  readonly row: RowChange;
  readonly stamp: Stamp;
  /** The local index of the origin that wrote the row. */
  readonly originIndex: number;
  readonly key: readonly SqlValue[];
  /** Undefined if this schema has no such table, or has it with another key. */
  readonly rows: TableRows | undefined;
  /** The state without dropped columns, decoded and as bytes; both undefined for a deletion. */
  readonly decoded: DecodedState | undefined;
  readonly state: Uint8Array | undefined;
}

/**
 * The local state of a row, which is stored in its table, kept as a row of an unknown table, or deleted. All three
 * fields are undefined if the database has no record of the row.
 */
interface LocalRow {
  readonly stored: StoredRow | undefined;
  readonly unknown: UnknownRow | undefined;
  readonly tombstone: Tombstone | undefined;
}

export class RowMerger {
  readonly #parts: RowMergerParts;

  constructor(parts: RowMergerParts) {
    this.#parts = parts;
  }

  /** Throws if the row cannot be decoded, or if SQLite rejects it. */
  merge(change: Change, originIndex: number, row: RowChange): MergeOutcome {
    const incoming = this.#decode(change, originIndex, row);
    if (incoming === undefined) return { merged: undefined, conflicts: [] };
    const { db, owners } = this.#parts;
    const local = this.#readLocal(incoming);
    const { incomingWins, conflict } = resolve(this.#stateOf(local, incoming), stateOfIncoming(incoming), owners.self);
    const place = { table: row.table, key: incoming.key, keyBytes: row.key };
    const conflicts = conflict === undefined ? [] : owners.record(db, place, conflict);
    return { merged: incomingWins ? this.#write(incoming, local) : undefined, conflicts };
  }

  /** Undefined for a row of a dropped table. */
  #decode({ origin, version }: Change, originIndex: number, row: RowChange): IncomingRow | undefined {
    const { dropped, limits } = this.#parts;
    const key = decodeKey(row.key, limits.rowBytesMax);
    const tableOfSameName = this.#parts.rows.get(row.table);
    const rows = tableOfSameName?.table.key.length === key.length ? tableOfSameName : undefined;
    assertKeyForm(rows, key, row.key);
    // The state is decoded even if it will lose, so that every replica rejects a malformed change, whatever rows it
    // has.
    const shape = rows?.table ?? NO_TABLE;
    const receivedState = row.state && decodeState(shape, row.state, limits.rowBytesMax);
    if (dropped.isRowDropped(row.table, row.hlc)) return undefined;
    const stamp = { epoch: row.epoch, hlc: row.hlc, origin, version };
    return { row, stamp, originIndex, key, rows, ...dropped.strip(row, shape, receivedState) };
  }

  #readLocal({ row: { table, key: keyBytes }, key, rows }: IncomingRow): LocalRow {
    const { db, unknownRows } = this.#parts;
    const stored = rows?.read(key, keyBytes);
    const unknown = stored === undefined ? unknownRows.read(db, table, keyBytes) : undefined;
    const hasClock = (stored?.clock ?? unknown?.clock) !== undefined;
    return { stored, unknown, tombstone: hasClock ? undefined : readTombstone(db, table, keyBytes) };
  }

  /**
   * Converts the local row to the form that `resolve` compares. As for the incoming row, there is no owner while the
   * local schema lacks the table, or defines it with a different key.
   */
  #stateOf(local: LocalRow, { row: { table, key }, rows }: IncomingRow): RowState | undefined {
    const { stored, unknown } = local;
    const clock = clockOf(local);
    if (clock === undefined) return undefined;
    const { db, owners, origins } = this.#parts;
    const { epoch, hlc, origin, version } = clock;
    const stamp = { epoch, hlc, origin: origins.originOf(origin), version };
    // The ownership mark holds the hand-over timestamp (`cut`), and the last owner of a deleted row.
    const mark = owners.marks.read(db, table, key, epoch);
    if (stored === undefined && unknown === undefined) {
      return { stamp, owner: mark?.owner, cut: mark?.cut, isDeleted: true };
    }
    const owner = unknown === undefined ? rows?.ownerOf(stored?.values) : rows?.ownerOfUnknown(unknown);
    return { stamp, owner, cut: mark?.cut, isDeleted: false };
  }

  /** Replaces the local state with the incoming one, which has won. */
  #write(incoming: IncomingRow, local: LocalRow): MergedRow {
    const { row, stamp, originIndex: origin, state } = incoming;
    const { epoch, hlc, version } = stamp;
    this.#parts.owners.noteMerged(this.#parts.db, row, clockOf(local)?.epoch);
    const hash = state === undefined ? 0n : rowHash(row.table, row.key, stamp, state);
    const oldHash = (local.stored?.clock ?? local.unknown?.clock)?.hash ?? 0n;
    const difference = hash - oldHash;
    const visible = this.#writeState(incoming, local, { epoch, hlc, origin, version, hash });
    const existed = (local.stored ?? local.unknown) !== undefined;
    const exists = state !== undefined;
    const growth = Number(exists) - Number(existed);
    return { table: row.table, key: row.key, observed: row.hlc, difference, growth, visible };
  }

  /** Stores the row or its tombstone. Returns the change as readers see it, or undefined if the table is unknown. */
  #writeState(
    { row, key, rows, decoded, state }: IncomingRow,
    { stored, tombstone }: LocalRow,
    clock: HashedClock,
  ): ChangedRow | undefined {
    if (rows === undefined) {
      this.#writeUnknown(row, state, clock, tombstone);
      return undefined;
    }
    const table = rows.table.name;
    const appBefore = rows.appOf(key, stored?.values);
    // If the row moves to another app, this preserves the latest timestamp of the app that it leaves.
    const noteAppLeft = (app: string | undefined): void => {
      rows.noteAppLeft(appBefore ?? tombstone?.app, app, clock.hlc);
    };
    // If another node deletes or overwrites one of this worker's rows, save the row so that it can be rewritten.
    if (decoded === undefined || this.#overwritesOwnRow(rows, stored?.clock, clock))
      keepIfOwn(this.#parts.db, this.#parts.owners.self.worker, { rows, key, keyBytes: row.key, stored });
    if (decoded === undefined) {
      noteAppLeft(row.app);
      if (stored !== undefined) rows.delete(key);
      rows.clearUnknown(row.key);
      rows.putTombstone(row.key, clock, row.app);
      return { table, key, kind: "delete", appBefore, app: undefined };
    }
    const values = rows.putState(key, row.key, decoded, clock, stored);
    if (tombstone !== undefined) rows.dropTombstone(row.key);
    const app = rows.appOf(key, values);
    noteAppLeft(app);
    return { table, key, kind: "upsert", appBefore, app };
  }

  /** Whether another node is overwriting an owned row that this node wrote, without a claim or a hand-over. */
  #overwritesOwnRow({ table }: TableRows, before: Clock | undefined, after: Clock): boolean {
    // An `ownerIndex` of -1 means that the table has no owners. A claim or a hand-over would change the epoch.
    if (table.ownerIndex === -1 || before?.epoch !== after.epoch || before.origin === after.origin) return false;
    const { origins, owners } = this.#parts;
    const isWrittenByThisNode = ({ origin }: Clock): boolean => origins.originOf(origin).startsWith(owners.self.node);
    return isWrittenByThisNode(before) && !isWrittenByThisNode(after);
  }

  /**
   * Keeps the row until a later schema adds its table. `state` has no dropped columns, so it matches the row's hash.
   */
  #writeUnknown(
    { table, key, app }: RowChange,
    state: Uint8Array | undefined,
    clock: HashedClock,
    tombstone: Tombstone | undefined,
  ): void {
    const { db, unknownRows } = this.#parts;
    if (state === undefined) {
      unknownRows.drop(db, table, key);
      putTombstone(db, table, key, { ...clock, app });
      return;
    }
    unknownRows.put(db, table, key, { clock, state });
    if (tombstone !== undefined) dropTombstone(db, table, key);
  }
}

/**
 * Returns the timestamp of the local state. A row that was inserted directly into the SQLite file has no timestamp, and
 * can exist alongside a tombstone for the same key.
 */
function clockOf({ stored, unknown, tombstone }: LocalRow): Clock | undefined {
  return stored?.clock ?? unknown?.clock ?? tombstone;
}

function stateOfIncoming({ row, stamp, rows, decoded, state }: IncomingRow): RowState {
  const isDeleted = state === undefined;
  return { stamp, owner: isDeleted ? row.owner : rows?.ownerOf(decoded?.values), cut: row.cut, isDeleted };
}

/** A key must have the same bytes on every member, or one row would become two. */
function assertKeyForm(rows: TableRows | undefined, key: readonly SqlValue[], bytes: Uint8Array): void {
  const expected = rows === undefined ? key : rows.storedKey(key);
  if (Buffer.compare(encodeKey(expected), bytes) === 0) return;
  if (rows === undefined) throw new MalformedError("a key in another encoding than the canonical one");
  throw new MalformedError(`a key that ${rows.table.name} would not keep as it is`);
}
