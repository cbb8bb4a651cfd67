/**
 * Prepares local writes of whole objects, which give a row as column names and values instead of SQL. The keys are
 * known in advance, so no triggers are needed to find the affected rows. Each row is read once and compared with the
 * object. Only rows that change are returned, as "pending" rows for the caller to store and replicate.
 *
 * A write may bring an explicit timestamp (`stamp`). For example, a region publishes its apps to the global index with
 * its own timestamps, so that a delayed update cannot undo a later one.
 */
import type { Hlc, HlcClock, RowWrite } from "@patina/base";
import { tagAt } from "./object.js";
import type { Origins } from "../log/origins.js";
import type { NeedsStamp, PendingRow } from "../rows/pending-row.js";
import type { Clock, HashedClock } from "../rows/row-clock.js";
import type { StoredRow, TableRows } from "../rows/rows.js";
import { isRepair, losesTo } from "./explicit-stamps.js";
import { checkConditions } from "./object-conditions.js";
import { type Target, targetOf, targetsOf } from "./object-targets.js";
import { type NewValues, stageDeletion, stageValues } from "./object-values.js";

const NO_EXPLICIT_TIME = { hlc: undefined, isLaterThanRow: false } as const;

export class ObjectWrites {
  readonly #clock: HlcClock;
  readonly #origins: Origins;
  /**
   * Whether a row needs a new timestamp even if its values stay the same. A host that replaces another under the same
   * worker name takes over the old host's rows by writing them again.
   */
  readonly #needsStamp: NeedsStamp;

  constructor(clock: HlcClock, origins: Origins, needsStamp: NeedsStamp) {
    this.#needsStamp = needsStamp;
    this.#clock = clock;
    this.#origins = origins;
  }

  /**
   * Yields the rows that get new values or a new timestamp. Throws `sql-error` or `bad-request` for an object that
   * does not fit its table.
   */
  *prepareRows(writes: readonly RowWrite[], tables: ReadonlyMap<string, TableRows>): Generator<PendingRow> {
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
      epoch: write.stamp?.epoch ?? lastWriteOrDeletion?.epoch ?? 0, // The epoch counts the row's changes of owner.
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

/** Returns the explicit timestamp to store (`hlc`), and whether the client sent a later timestamp than the row has. */
function explicitTimeOf(
  write: RowWrite,
  rowTimestamp: Clock | undefined,
): { readonly hlc: Hlc | undefined; readonly isLaterThanRow: boolean } {
  if (write.stamp === undefined) return NO_EXPLICIT_TIME;
  // A client repairs a row by sending the row's own timestamp, say 10. The repair is stored at 11, so that it wins on
  // every replica. `isLaterThanRow` stays false, so that a repair which changes no value is skipped.
  if (isRepair(write, rowTimestamp)) return { hlc: write.stamp.hlc + 1n, isLaterThanRow: false };
  // `#prepareRow` has already skipped writes with an earlier timestamp, so this timestamp is later than the row's.
  return { hlc: write.stamp.hlc, isLaterThanRow: true };
}

/** The flag, if any, that lets the write take another worker's row over, or act on that worker's behalf. */
function ownershipOverride({ claim, asOwner }: RowWrite): Pick<PendingRow, "isClaim" | "asOwner"> | undefined {
  if (claim === true) return { isClaim: claim };
  return asOwner && { asOwner };
}
