/**
 * Prepares local writes of whole objects, which give a row as column names and values instead of SQL. The keys are
 * known in advance, so no triggers are needed to find the affected rows. Each row is read once and compared with the
 * object. Only rows that change are passed on to `LocalWriter`, which stores and replicates them.
 *
 * A write may bring an explicit timestamp. For example, a region publishes its apps to the global index with its own
 * timestamps, so that a delayed update cannot undo a later one.
 */
import { type Hlc, type HlcClock, must, type RowWrite, type SqlValue } from "@patina/base";
import { isStoredAsIs } from "../tables/affinity.js";
import type { Table } from "../tables/layout.js";
import { checkCondition, tagAt } from "./object.js";
import type { Origins } from "../log/origins.js";
import { unknownColumnsLeft, isUnchanged, type NeedsStamp, type PendingRow } from "../rows/pending-row.js";
import { encodeState } from "../rows/state-codec.js";
import { type HashedClock, UNSTAMPED } from "../rows/row-clock.js";
import { changedColumns, type StoredRow, type TableRows } from "../rows/rows.js";
import { notUnicode } from "../rows/unicode.js";
import { isRepair, losesTo } from "./explicit-stamps.js";
import { type Target, targetOf, targetsOf, valueIn } from "./object-targets.js";

/**
 * A row's new values, and their encoded form (`state`). `todo` says what `LocalWriter` must still do in the table:
 * insert, update or delete the row, or only set its timestamp ("stamp"). `unknownColumns` preserves the row's values
 * for columns that this agent's schema lacks.
 */
type NewState = Pick<PendingRow, "state" | "values" | "unknownColumns" | "todo">;

const NO_EXPLICIT_TIME = { hlc: undefined, bringsLaterTime: false } as const;

export class ObjectWrites {
  readonly #clock: HlcClock;
  readonly #origins: Origins;
  /** Decides whether a row must get a new timestamp even from a write that changes none of its values. */
  readonly #needsStamp: NeedsStamp;

  constructor(clock: HlcClock, origins: Origins, needsStamp: NeedsStamp) {
    this.#needsStamp = needsStamp;
    this.#clock = clock;
    this.#origins = origins;
  }

  /**
   * Yields the rows whose values or explicit timestamps change. Throws `sql-error` or `bad-request` for an object that
   * does not fit its table.
   */
  *pending(writes: readonly RowWrite[], tables: ReadonlyMap<string, TableRows>): Generator<PendingRow> {
    for (const target of targetsOf(writes, tables)) {
      const row = this.#prepareRow(target);
      if (row !== undefined) yield row;
    }
  }

  /** The current version tag of the object that a write is about; undefined if the object does not exist. */
  tagOf(write: RowWrite, tables: ReadonlyMap<string, TableRows>): string | undefined {
    const { rows, key, keyBytes } = targetOf(write, tables);
    return tagAt(rows.read(key, keyBytes)?.clock, this.#origins);
  }

  /** The row after the write; undefined if it does not change, or is newer already. */
  #prepareRow(target: Target): PendingRow | undefined {
    const { write, rows, key, keyBytes, allWrites } = target;
    const { deleted, stamp: explicitStamp, condition } = write;
    const current = rows.read(key, keyBytes);
    // If several writes name the same row, `allWrites` lists them. All conditions count, but only `write` is stored.
    if (allWrites !== undefined || condition !== undefined) this.#checkConditions(allWrites ?? [write], current);

    const tombstone = current === undefined ? rows.tombstone(keyBytes) : undefined;
    // A row that does not fit the table's definition is kept in a side table. A `clock` is a row's timestamp.
    const sideTableRow = current === undefined ? rows.readUnknown(keyBytes) : undefined;
    const existingRowStamp = current?.clock ?? sideTableRow?.clock;
    const lastChangeStamp = existingRowStamp ?? tombstone;
    const isOutdatedWrite = lastChangeStamp !== undefined && losesTo(write, lastChangeStamp);
    if (isOutdatedWrite) return undefined;

    const { hlc, bringsLaterTime } = explicitTimeOf(write, lastChangeStamp);
    // A later write without an explicit timestamp must still win against this one.
    if (hlc !== undefined) this.#clock.observe(hlc);

    // Deleting a missing row does nothing, unless the write has a new explicit timestamp. It then leaves a tombstone,
    // so that older writes which arrive later lose.
    const deletesMissingRow = deleted === true && existingRowStamp === undefined;
    if (deletesMissingRow && !bringsLaterTime) return undefined;
    // The row takes a later explicit timestamp even if its values stay the same, so that delayed older writes lose.
    const needsNewTimestamp = bringsLaterTime || (current !== undefined && this.#needsStamp(rows, key, current));
    const newState =
      deleted === true ? deletionOf(current) : this.#stageValues(target, current, existingRowStamp, needsNewTimestamp);
    if (newState === undefined) return undefined;

    const { state, values, unknownColumns, todo } = newState;
    return {
      rows,
      key,
      keyBytes,
      before: existingRowStamp,
      state,
      values,
      unknownColumns,
      todo,
      hlc,
      epoch: explicitStamp?.epoch ?? lastChangeStamp?.epoch ?? 0, // The epoch counts the row's changes of owner.
      hasTombstone: tombstone !== undefined,
      appBefore: rows.appOf(key, current?.values),
      ownerBefore: sideTableRow === undefined ? rows.ownerOf(current?.values) : rows.ownerOfUnknown(sideTableRow),
      ...ownershipOverride(write),
    };
  }

  /** Checks each condition against the row as the previous write would leave it. Such an interim state has no tag. */
  #checkConditions(writes: readonly RowWrite[], current: StoredRow | undefined): void {
    let exists = current !== undefined;
    let tag = tagAt(current?.clock, this.#origins);
    for (const write of writes) {
      if (write.condition !== undefined) checkCondition(write, write.condition, exists, tag);
      exists = write.deleted !== true;
      tag = undefined;
    }
  }

  /** Returns the row's new state, or undefined if the values are unchanged and no new timestamp is needed. */
  #stageValues(
    target: Target,
    current: StoredRow | undefined,
    oldStamp: HashedClock | undefined,
    needsNewTimestamp: boolean,
  ): NewState | undefined {
    const { write, rows } = target;
    const { table } = rows;
    const given = write.values;
    const newValues: SqlValue[] = [];
    let needsNoConversion = true;
    for (let i = 0; i < table.values.length; i++) {
      const { name, defaultValue, affinity, isHidden } = must(table.values[i], "a column");
      // Hidden columns keep their values. Any other column that the object omits gets its default.
      const value = isHidden ? (current?.values[i] ?? defaultValue) : valueIn(given, name, defaultValue);
      if (typeof value === "string" && !value.isWellFormed()) throw notUnicode(`${table.name}.${name}`, name);
      needsNoConversion &&= isStoredAsIs(value, affinity);
      newValues.push(value);
    }
    if (needsNoConversion) return stateWithoutWriting(table, current, newValues, needsNewTimestamp);
    return this.#writeAndReadBack(target, newValues, oldStamp, needsNewTimestamp);
  }

  /**
   * Finds the new state for values that SQLite may convert, such as 5 to '5' in a TEXT column. The row keeps its old
   * timestamp until `LocalWriter` replaces it.
   */
  #writeAndReadBack(
    { rows, key, keyBytes }: Target,
    newValues: SqlValue[],
    oldStamp: HashedClock | undefined,
    needsNewTimestamp: boolean,
  ): NewState | undefined {
    const { table } = rows;
    rows.upsert(key, newValues, oldStamp ?? UNSTAMPED);
    const { values, unknownColumns: storedUnknownColumns } = must(rows.read(key, keyBytes), "a row just written");
    const unknownColumns = unknownColumnsLeft(table, values, storedUnknownColumns);
    const state = encodeState(table, values, unknownColumns);
    const isSame = oldStamp !== undefined && isUnchanged(this.#origins, table, keyBytes, oldStamp, state);
    return isSame && !needsNewTimestamp ? undefined : { state, values, unknownColumns, todo: "stamp" };
  }
}

/** The time at which to store a write that has an explicit timestamp, and whether that is later than the row's. */
function explicitTimeOf(
  write: RowWrite,
  lastChangeStamp: { readonly epoch: number; readonly hlc: Hlc } | undefined,
): { readonly hlc: Hlc | undefined; readonly bringsLaterTime: boolean } {
  if (write.stamp === undefined) return NO_EXPLICIT_TIME;
  // A client can correct a row by sending other values under the row's present timestamp. One extra tick makes the
  // correction win on every replica.
  if (isRepair(write, lastChangeStamp)) return { hlc: write.stamp.hlc + 1n, bringsLaterTime: false };
  return { hlc: write.stamp.hlc, bringsLaterTime: true };
}

/** The new state for values that SQLite stores as they are. They can be compared without writing anything yet. */
function stateWithoutWriting(
  table: Table,
  current: StoredRow | undefined,
  values: readonly SqlValue[],
  needsNewTimestamp: boolean,
): NewState | undefined {
  if (current === undefined) return { state: encodeState(table, values), values, unknownColumns: [], todo: "insert" };
  const update = changedColumns(current.values, values);
  if (update.length === 0 && !needsNewTimestamp) return undefined;
  const unknownColumns = unknownColumnsLeft(table, values, current.unknownColumns);
  return { state: encodeState(table, values, unknownColumns), values, unknownColumns, todo: { update } };
}

/** The state of a deleted row. If the table has no such row, only the tombstone's timestamp has to be written. */
function deletionOf(current: StoredRow | undefined): NewState {
  return { state: undefined, values: undefined, unknownColumns: [], todo: current === undefined ? "stamp" : "delete" };
}

/** The flag, if any, that lets the write take another worker's row over, or act on that worker's behalf. */
function ownershipOverride({ claim, asOwner }: RowWrite): Pick<PendingRow, "isClaim" | "asOwner"> | undefined {
  if (claim === true) return { isClaim: claim };
  return asOwner && { asOwner };
}
