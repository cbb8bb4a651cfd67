/**
 * Prepares local writes of whole objects, which give a row as column names and values instead of SQL. The keys are
 * known in advance, so no triggers are needed to find the affected rows. Each row is read once and compared with the
 * object. Only rows that change are passed on to `LocalWriter`, which stores and replicates them.
 */
import { type Hlc, type HlcClock, must, type RowWrite, type SqlValue } from "@patina/base";
import { isStoredAsIs } from "../tables/affinity.js";
import { checkCondition, columnUnknown, keyMissing, tableNamed, tagAt } from "./object.js";
import type { Origins } from "../log/origins.js";
import { unknownColumnsLeft, isUnchanged, type NeedsStamp, type PendingRow } from "../rows/pending-row.js";
import { encodeKey, encodeState, rowId } from "../rows/row-codec.js";
import { changedColumns, type HashedClock, type StoredRow, type TableRows, UNSTAMPED } from "../rows/rows.js";
import { assertKeyText, notUnicode } from "../rows/unicode.js";
import { typedRow } from "./typed-values.js";

/** A write and its row, with the key as the table stores it. */
interface Target {
  readonly write: RowWrite;
  readonly rows: TableRows;
  readonly key: readonly SqlValue[];
  readonly keyBytes: Uint8Array;
  /** All writes to this row, if there are several. Every condition is checked, but only `write` is stored. */
  readonly all?: readonly RowWrite[];
}

/** The new state of a row. */
type NewState = Pick<PendingRow, "state" | "values" | "unknownColumns" | "todo">;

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
   * Yields the rows whose values or explicit timestamps change. Throws `sql-error` or `bad-request` for an object that
   * does not fit its table.
   */
  *pending(writes: readonly RowWrite[], tables: ReadonlyMap<string, TableRows>): Generator<PendingRow> {
    for (const target of targetsOf(writes, tables)) {
      const row = this.#pendingRow(target);
      if (row !== undefined) yield row;
    }
  }

  /** The current version tag of the object that a write is about; undefined if the object does not exist. */
  tagOf(write: RowWrite, tables: ReadonlyMap<string, TableRows>): string | undefined {
    const { rows, key, keyBytes } = targetOf(write, tables);
    return tagAt(rows.read(key, keyBytes)?.clock, this.#origins);
  }

  /** The row after the write; undefined if it does not change, or is newer already. */
  #pendingRow(target: Target): PendingRow | undefined {
    const { write, rows, key, keyBytes, all } = target;
    const { deleted, stamp, condition, claim, asOwner } = write;
    const current = rows.read(key, keyBytes);
    if (all !== undefined || condition !== undefined) this.#checkConditions(all ?? [write], current);
    const tombstone = current === undefined ? rows.tombstone(keyBytes) : undefined;
    const unknownRow = current === undefined ? rows.readUnknown(keyBytes) : undefined;
    // `before` is the timestamp of the existing row, even if it is stored outside its table. `lastStamp` also covers a
    // deletion.
    const before = current?.clock ?? unknownRow?.clock;
    const lastStamp = before ?? tombstone;
    if (lastStamp !== undefined && losesTo(write, lastStamp)) return undefined;
    // A write that repeats the row's timestamp with other values is a repair. One extra tick makes it win everywhere.
    const isRepeated = stamp !== undefined && lastStamp !== undefined && isSame(stamp, lastStamp);
    const hlc = isRepeated ? stamp.hlc + 1n : stamp?.hlc;
    // A later write without an explicit timestamp must still win against this one.
    if (hlc !== undefined) this.#clock.observe(hlc);
    // Deleting a missing row does nothing, unless the write has a new explicit timestamp. It then leaves a tombstone,
    // so that older writes which arrive later lose.
    if (deleted === true && before === undefined && (stamp === undefined || isRepeated)) return undefined;
    // The row takes a later explicit timestamp even if its values stay the same, so that delayed older writes lose.
    const needsNewTimestamp =
      (stamp !== undefined && !isRepeated) || (current !== undefined && this.#needsStamp(rows, key, current));
    const newState =
      deleted === true ? deletionOf(current) : this.#newState(target, current, before, needsNewTimestamp);
    if (newState === undefined) return undefined;
    const { state, values, unknownColumns, todo } = newState;
    return {
      rows,
      key,
      keyBytes,
      before,
      state,
      values,
      unknownColumns,
      todo,
      hlc,
      epoch: stamp?.epoch ?? lastStamp?.epoch ?? 0,
      hasTombstone: tombstone !== undefined,
      appBefore: rows.appOf(key, current?.values),
      ownerBefore: unknownRow === undefined ? rows.ownerOf(current?.values) : rows.ownerOfUnknown(unknownRow),
      ...(claim === true ? { isClaim: claim } : asOwner && { asOwner }),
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
  #newState(
    { write, rows, key, keyBytes }: Target,
    current: StoredRow | undefined,
    before: HashedClock | undefined,
    needsNewTimestamp: boolean,
  ): NewState | undefined {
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
    if (needsNoConversion) {
      if (current === undefined)
        return { state: encodeState(table, newValues), values: newValues, unknownColumns: [], todo: "insert" };
      const update = changedColumns(current.values, newValues);
      if (update.length === 0 && !needsNewTimestamp) return undefined;
      const unknownColumns = unknownColumnsLeft(table, newValues, current.unknownColumns);
      return {
        state: encodeState(table, newValues, unknownColumns),
        values: newValues,
        unknownColumns,
        todo: { update },
      };
    }
    // The columns may convert these values, so the row must be written and read back.
    rows.upsert(key, newValues, before ?? UNSTAMPED);
    const { values, unknownColumns: storedUnknownColumns } = must(rows.read(key, keyBytes), "a row just written");
    const unknownColumns = unknownColumnsLeft(table, values, storedUnknownColumns);
    const state = encodeState(table, values, unknownColumns);
    const isSame = before !== undefined && isUnchanged(this.#origins, rows.table, keyBytes, before, state);
    return isSame && !needsNewTimestamp ? undefined : { state, values, unknownColumns, todo: "stamp" };
  }
}

/** The state of a deleted row. If the table has no such row, only the tombstone's timestamp has to be written. */
function deletionOf(current: StoredRow | undefined): NewState {
  return { state: undefined, values: undefined, unknownColumns: [], todo: current === undefined ? "stamp" : "delete" };
}

/**
 * Reduces the writes to one per row, because a change can hold only one state of a row. The last write wins, unless it
 * has an older explicit timestamp.
 */
function targetsOf(writes: readonly RowWrite[], tables: ReadonlyMap<string, TableRows>): Iterable<Target> {
  if (writes.length === 1) return writes.map((write) => targetOf(write, tables));
  const targets = new Map<string, Target>();
  const writesByRow = new Map<string, RowWrite[]>();
  for (const write of writes) {
    const target = targetOf(write, tables);
    const id = rowId(write.table, target.keyBytes);
    const earlier = targets.get(id);
    if (earlier === undefined) {
      targets.set(id, target);
      continue;
    }
    const all = writesByRow.get(id) ?? [earlier.write];
    writesByRow.set(id, all);
    all.push(write);
    const { stamp } = earlier.write;
    const isBeaten = stamp !== undefined && write.stamp !== undefined && isOlder(write.stamp, stamp);
    targets.set(id, { ...(isBeaten ? earlier : target), all });
  }
  return targets.values();
}

function targetOf(sent: RowWrite, tables: ReadonlyMap<string, TableRows>): Target {
  const rows = tableNamed(sent.table, tables);
  const { table } = rows;
  // A `typed` write has its values converted to the types of their columns first.
  const write = sent.typed === true ? typedRow(sent, table) : sent;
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
  const key = rows.storedKey(given);
  return { write, rows, key, keyBytes: encodeKey(key) };
}

/** A column's value, which may be null; `absent` if the object does not have the column. */
function valueIn<T>(values: RowWrite["values"], column: string, absent: T): SqlValue | T {
  const value = Object.hasOwn(values, column) ? values[column] : undefined;
  return value === undefined ? absent : value;
}

type RowStamp = { readonly epoch: number; readonly hlc: Hlc };

/** Whether the write is skipped, because the row has changed after its explicit timestamp or after `unlessAfter`. */
function losesTo({ stamp, unlessAfter }: RowWrite, lastStamp: RowStamp): boolean {
  return (
    (stamp !== undefined && isOlder(stamp, lastStamp)) || (unlessAfter !== undefined && lastStamp.hlc > unlessAfter)
  );
}

function isOlder(stamp: RowStamp, than: RowStamp): boolean {
  return stamp.epoch !== than.epoch ? stamp.epoch < than.epoch : stamp.hlc < than.hlc;
}

function isSame(a: RowStamp, b: RowStamp): boolean {
  return a.epoch === b.epoch && a.hlc === b.hlc;
}
