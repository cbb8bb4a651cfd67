/**
 * Prepares local writes of whole objects, which give a row as column names and values instead of SQL. The keys are
 * known in advance, so no triggers are needed to find the affected rows. Each row is read once and compared with the
 * object. Only rows that change are returned.
 *
 * A write may bring an explicit timestamp (`stamp`). For example, a region publishes its apps to the global index with
 * its own timestamps, so that a delayed update cannot undo a later one. Suppose that the row was last written or
 * deleted at time 10:
 *
 *   stamp 9    the write is skipped
 *   stamp 10   the write is a repair: if its values differ, it is stored at 11, so that it wins everywhere
 *   stamp 12   the row takes the timestamp even if its values stay the same, so that delayed older writes lose
 */
import { type Hlc, type HlcClock, must, type RowWrite, type SqlValue } from "@patina/base";
import type { Origins } from "../log/origins.ts";
import { isUnchanged, type NeedsStamp, type PendingRow, unreplacedUnknownColumns } from "../rows/pending-row.ts";
import { type Clock, type HashedClock, UNSTAMPED } from "../rows/row-clock.ts";
import { keyId } from "../rows/key-spellings.ts";
import { changedColumns, type StoredRow, type TableRows } from "../rows/rows.ts";
import { encodeState } from "../rows/state-codec.ts";
import { assertKeyText, notUnicode } from "../rows/unicode.ts";
import { isStoredAsIs } from "../tables/affinity.ts";
import type { Table } from "../tables/layout.ts";
import type { MissingRow } from "../workers/late-deletions.ts";
import { checkCondition, columnUnknown, keyMissing, tableNamed, tagAt } from "./object.ts";
import { typedRow } from "./typed-row.ts";

const NO_EXPLICIT_TIME = { hlc: undefined, isLaterThanRow: false } as const;

/**
 * A write and its row, with the key as the table stores it. For example, `{ id: 5 }` and `{ id: "5" }` have the same
 * target if `id` is a TEXT column.
 */
interface Target {
  readonly write: RowWrite;
  readonly rows: TableRows;
  readonly key: readonly SqlValue[];
  readonly keyBytes: Uint8Array;
  /** All writes to this row, if there are several. Every condition is checked, but only `write` is stored. */
  readonly allWrites?: readonly RowWrite[];
}

type NewValues = Pick<PendingRow, "values" | "unknownColumns" | "state" | "todo">;

export class ObjectWrites {
  readonly #clock: HlcClock;
  readonly #origins: Origins;
  readonly #needsStamp: NeedsStamp;

  constructor(clock: HlcClock, origins: Origins, needsStamp: NeedsStamp) {
    this.#needsStamp = needsStamp;
    this.#clock = clock;
    this.#origins = origins;
  }

  /**
   * Yields the rows that get new values or a new timestamp. Throws `sql-error` or `bad-request` for an object that
   * does not fit its table. `onMissing` is called for each deletion that has no effect.
   */
  *prepareRows(
    writes: readonly RowWrite[],
    tables: ReadonlyMap<string, TableRows>,
    onMissing?: (row: MissingRow) => void,
  ): Generator<PendingRow> {
    for (const target of targetsOf(writes, tables)) {
      const row = this.#prepareRow(target);
      if (row !== undefined) yield row;
      else if (target.write.deleted === true && target.write.unlessAfter === undefined)
        onMissing?.({ table: target.rows.table.name, key: target.keyBytes });
    }
  }

  /** The current version tag of the object that a write is about; undefined if the object does not exist. */
  tagOf(write: RowWrite, tables: ReadonlyMap<string, TableRows>): string | undefined {
    const { rows, key, keyBytes } = targetOf(write, tables);
    return tagAt(rows.read(key, keyBytes)?.clock, this.#origins);
  }

  /** Returns the row after the write, or undefined if the write has no effect or loses to a newer change. */
  #prepareRow(target: Target): PendingRow | undefined {
    const { write, rows, key, keyBytes } = target;
    const current = rows.read(key, keyBytes);
    checkConditions(target, current, this.#origins);

    // 1. Find the timestamp of the row's last change. The row may be in its table, or deleted, or "unknown": stored in
    // a side table because it does not fit this agent's schema.
    const tombstone = current === undefined ? rows.tombstone(keyBytes) : undefined;
    const unknownRow = current === undefined ? rows.readUnknown(keyBytes) : undefined;
    const lastWrite = current?.clock ?? unknownRow?.clock;
    const lastWriteOrDeletion = lastWrite ?? tombstone;

    // 2. Skip a write whose explicit timestamp loses against that change.
    if (lastWriteOrDeletion !== undefined && losesTo(write, lastWriteOrDeletion)) return undefined;

    const explicitTime = explicitTimeOf(write, lastWriteOrDeletion);
    // Advance the local clock, so that a later write without an explicit timestamp still wins against this one.
    if (explicitTime.hlc !== undefined) this.#clock.observe(explicitTime.hlc);

    // 3. Work out the new values, and describe the change.
    const after = this.#valuesAfter(target, current, lastWrite, explicitTime.isLaterThanRow);
    if (after === undefined) return undefined;
    return {
      rows,
      key,
      keyBytes,
      before: lastWrite,
      state: after.state,
      values: after.values,
      unknownColumns: after.unknownColumns,
      todo: after.todo,
      hlc: explicitTime.hlc,
      epoch: write.stamp?.epoch ?? lastWriteOrDeletion?.epoch ?? 0,
      hasTombstone: tombstone !== undefined,
      appBefore: rows.appOf(key, current?.values),
      ownerBefore: unknownRow === undefined ? rows.ownerOf(current?.values) : rows.ownerOfUnknown(unknownRow),
      ...ownershipOverride(write),
    };
  }

  /**
   * Returns the row's new values, or undefined if the write deletes a missing row or repeats the row's values. Even
   * such a write is stored if it has a later explicit timestamp, so that delayed older writes lose against it. Repeated
   * values are also stored if they take over a replaced host's row (`#needsStamp`).
   */
  #valuesAfter(
    target: Target,
    current: StoredRow | undefined,
    lastWrite: HashedClock | undefined,
    hasLaterTimestamp: boolean,
  ): NewValues | undefined {
    const { write, rows, key } = target;
    if (write.deleted === true) {
      const exists = lastWrite !== undefined;
      return exists || hasLaterTimestamp ? stageDeletion(current) : undefined;
    }
    const evenIfUnchanged = hasLaterTimestamp || (current !== undefined && this.#needsStamp(rows, key, current));
    return stageValues(this.#origins, target, current, lastWrite, evenIfUnchanged);
  }
}

/** The flag, if any, that lets the write take another worker's row over, or act on that worker's behalf. */
function ownershipOverride({ claim, asOwner }: RowWrite): Pick<PendingRow, "isClaim" | "asOwner"> | undefined {
  if (claim === true) return { isClaim: claim };
  return asOwner && { asOwner };
}

// Which row an object writes, and whether its conditions hold.

/** A list may have any number of unchanged objects. Further targets are computed twice, because each takes much memory. */
const KEPT_TARGETS_MAX = 10_000;

/**
 * Reduces the writes to one per row, because a change can hold only one state of a row. The last write wins, unless it
 * has an older explicit timestamp.
 */
function* targetsOf(writes: readonly RowWrite[], tables: ReadonlyMap<string, TableRows>): Generator<Target> {
  if (writes.length === 1) return yield* writes.map((write) => targetOf(write, tables));
  const targets = new Map<string, Target | RowWrite>();
  const resolved = (kept: Target | RowWrite): Target => ("keyBytes" in kept ? kept : targetOf(kept, tables));
  const writesByRow = new Map<string, RowWrite[]>();
  for (const write of writes) {
    const target = targetOf(write, tables);
    const id = keyId(target.rows.table, target);
    const kept = targets.get(id);
    if (kept === undefined) {
      targets.set(id, targets.size < KEPT_TARGETS_MAX ? target : write);
      continue;
    }
    const earlier = resolved(kept);
    const allWrites = writesByRow.get(id) ?? [earlier.write];
    writesByRow.set(id, allWrites);
    allWrites.push(write);
    const winner = hasOlderStamp(write, earlier.write) ? earlier : target;
    targets.set(id, { ...winner, allWrites });
  }
  for (const kept of targets.values()) yield resolved(kept);
}

function targetOf(sent: RowWrite, tables: ReadonlyMap<string, TableRows>): Target {
  const rows = tableNamed(sent.table, tables);
  const { table } = rows;
  const write = sent.typed === true ? typedRow(sent, rows) : sent;
  const { values } = write;
  for (const column of Object.keys(values)) {
    if (!table.writable.has(column)) throw columnUnknown(table, column);
  }
  const given = table.key.map((column) => {
    const value = valueIn(values, column, null);
    if (value === null) throw keyMissing(table, column);
    return value;
  });
  assertKeyText(given);
  const { key, keyBytes } = rows.locate(rows.storedKey(given));
  return { write, rows, key, keyBytes };
}

/** A column's value, which may be null; `absent` if the object does not have the column. */
function valueIn<T>(values: RowWrite["values"], column: string, absent: T): SqlValue | T {
  const value = Object.hasOwn(values, column) ? values[column] : undefined;
  return value === undefined ? absent : value;
}

/**
 * Throws if a condition fails. If a transaction writes the same row several times, `allWrites` lists those writes. Only
 * one of them is stored, but each is checked against the row as the previous one would leave it.
 */
function checkConditions(target: Target, current: StoredRow | undefined, origins: Origins): void {
  if (target.allWrites === undefined && target.write.condition === undefined) return;
  let exists = current !== undefined;
  let tag = tagAt(current?.clock, origins);
  for (const write of target.allWrites ?? [target.write]) {
    if (write.condition !== undefined) checkCondition(write, write.condition, exists, tag);
    exists = write.deleted !== true;
    tag = undefined; // An interim state has no tag.
  }
}

// Explicit timestamps.

type RowStamp = { readonly epoch: number; readonly hlc: Hlc };

/** Whether the write is skipped, because the row has changed after its explicit timestamp or after `unlessAfter`. */
function losesTo({ stamp, unlessAfter }: RowWrite, lastStamp: RowStamp): boolean {
  if (stamp !== undefined && isOlder(stamp, lastStamp)) return true;
  return unlessAfter !== undefined && lastStamp.hlc > unlessAfter;
}

/** Returns the explicit timestamp to store (`hlc`), and whether the client sent a later timestamp than the row has. */
function explicitTimeOf(
  write: RowWrite,
  rowTimestamp: Clock | undefined,
): { readonly hlc: Hlc | undefined; readonly isLaterThanRow: boolean } {
  if (write.stamp === undefined) return NO_EXPLICIT_TIME;
  // `isLaterThanRow` stays false, so that a repair which changes no value is skipped.
  if (isRepair(write, rowTimestamp)) return { hlc: write.stamp.hlc + 1n, isLaterThanRow: false };
  // `#prepareRow` has already skipped writes with an earlier timestamp, so this timestamp is later than the row's.
  return { hlc: write.stamp.hlc, isLaterThanRow: true };
}

/** Whether the write has exactly the timestamp that the row has already. */
function isRepair({ stamp }: RowWrite, lastStamp: RowStamp | undefined): boolean {
  if (stamp === undefined || lastStamp === undefined) return false;
  return stamp.epoch === lastStamp.epoch && stamp.hlc === lastStamp.hlc;
}

function hasOlderStamp(write: RowWrite, other: RowWrite): boolean {
  if (write.stamp === undefined || other.stamp === undefined) return false;
  return isOlder(write.stamp, other.stamp);
}

function isOlder(stamp: RowStamp, than: RowStamp): boolean {
  return stamp.epoch !== than.epoch ? stamp.epoch < than.epoch : stamp.hlc < than.hlc;
}

// The row's new values.

/**
 * Returns the row's new values, or undefined if they equal the stored ones. `evenIfUnchanged` returns equal values too,
 * for a row that only needs a new timestamp. If SQLite may convert a value, this function already writes to the table.
 */
function stageValues(
  origins: Origins,
  { write, rows, key, keyBytes }: Target,
  current: StoredRow | undefined,
  oldClock: HashedClock | undefined,
  evenIfUnchanged: boolean,
): NewValues | undefined {
  const { table } = rows;
  const wantedValues: SqlValue[] = [];
  let needsNoConversion = true;
  for (let i = 0; i < table.values.length; i++) {
    const { name, defaultValue, affinity, isHidden } = must(table.values[i], "a column");
    // A column that has left the schema keeps its value. Any other column that the object omits gets its default.
    const value = isHidden ? (current?.values[i] ?? defaultValue) : valueIn(write.values, name, defaultValue);
    if (typeof value === "string" && !value.isWellFormed()) throw notUnicode(`${table.name}.${name}`, name);
    needsNoConversion &&= isStoredAsIs(value, affinity);
    wantedValues.push(value);
  }
  if (needsNoConversion) return compareInMemory(table, current, wantedValues, evenIfUnchanged);

  // SQLite may convert a value, such as 5 to '5' in a TEXT column. To learn the result, write the row under its old
  // clock, read it back, and compare it with the old hash.
  rows.upsert(key, wantedValues, oldClock ?? UNSTAMPED);
  const written = must(rows.read(key, keyBytes), "a row just written");
  const unknownColumns = unreplacedUnknownColumns(table, written.values, written.unknownColumns);
  const state = encodeState(table, written.values, unknownColumns);
  const hasSameHash = oldClock !== undefined && isUnchanged(origins, table, keyBytes, oldClock, state);
  if (hasSameHash && !evenIfUnchanged) return undefined;
  return { state, values: written.values, unknownColumns, todo: "stamp" };
}

function compareInMemory(
  table: Table,
  current: StoredRow | undefined,
  values: readonly SqlValue[],
  evenIfUnchanged: boolean,
): NewValues | undefined {
  if (current === undefined) return { state: encodeState(table, values), values, unknownColumns: [], todo: "insert" };
  const update = changedColumns(current.values, values);
  if (update.length === 0 && !evenIfUnchanged) return undefined;
  const unknownColumns = unreplacedUnknownColumns(table, values, current.unknownColumns);
  return { state: encodeState(table, values, unknownColumns), values, unknownColumns, todo: { update } };
}

/** If the table has no such row, only the tombstone's timestamp has to be written. */
function stageDeletion(current: StoredRow | undefined): NewValues {
  return { state: undefined, values: undefined, unknownColumns: [], todo: current === undefined ? "stamp" : "delete" };
}
