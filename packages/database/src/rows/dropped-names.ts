/**
 * Keeps data that `patina schema drop` has erased from returning through a local write or a delayed replicated change.
 * A dropped table or column may be added again under the same name, so the time of a write decides what happens to it.
 * Suppose that `machines.zone` is dropped at 10:00, and added again at 11:00:
 *
 * - A value from before 11:00 is _stale_: it was meant for the old column, so queries must never show it.
 * - If it is from before 10:00, it is also _dropped_, and must be erased.
 */
import type { Hlc } from "@patina/base";
import type { RowChange } from "./body-codec.ts";
import { decodeState, encodeState, type DecodedState, NO_TABLE, type Shape } from "./state-codec.ts";
import type { PendingRow } from "./pending-row.ts";
import { hideOrEraseValues } from "./old-column-values.ts";
import { eraseStaleValues } from "./stale-values.ts";
import type { Drop, Drops } from "../tables/schema-history.ts";

/** Splits a name of the form `table` or `table.column`. */
export function splitName(name: string): [table: string, column: string | undefined] {
  const dot = name.indexOf(".");
  return dot === -1 ? [name, undefined] : [name.slice(0, dot), name.slice(dot + 1)];
}

/** A row's values, decoded and as bytes. Both are undefined for a deletion. */
interface RowValues {
  readonly decoded: DecodedState | undefined;
  readonly state: Uint8Array | undefined;
}

export class DroppedNames {
  readonly #tableDrops = new Map<string, Drop>();
  /** By table and column. */
  readonly #columnDrops = new Map<string, Map<string, Drop>>();

  constructor({ names }: Drops) {
    for (const drop of names) {
      const [table, column] = splitName(drop.name);
      if (column === undefined) this.#tableDrops.set(table, drop);
      else {
        const dropsByColumn = this.#columnDrops.get(table) ?? new Map<string, Drop>();
        dropsByColumn.set(column, drop);
        this.#columnDrops.set(table, dropsByColumn);
      }
    }
  }

  /** Whether a row was written before its table was dropped. Such a row must be erased. */
  isRowDropped(table: string, writtenAt: Hlc): boolean {
    const droppedAt = this.#tableDrops.get(table)?.before;
    return droppedAt !== undefined && writtenAt < droppedAt;
  }

  /** Whether a value was written before its column was dropped. Such a value must be erased. */
  isValueDropped(table: string, column: string, writtenAt: Hlc): boolean {
    const droppedAt = this.#columnDrops.get(table)?.get(column)?.before;
    return droppedAt !== undefined && writtenAt < droppedAt;
  }

  /**
   * Whether a value belongs to the dropped column rather than to a new column with the same name. A stale value can be
   * newer than the drop, because its writer may not have heard of the drop yet.
   */
  isStale(table: string, column: string, writtenAt: Hlc): boolean {
    const shownFrom = this.#columnDrops.get(table)?.get(column)?.shownFrom;
    return shownFrom !== undefined && writtenAt < shownFrom;
  }

  /** Erases all stale values from a local write, because the row's new timestamp would make them look current. */
  cleanLocalWrite(row: PendingRow): PendingRow {
    const table = row.rows.table.name;
    if (!this.#columnDrops.has(table)) return row;
    // The values that this write leaves alone date from the row's previous write. A new key has no previous write, but
    // `SET id = 2 WHERE id = 1` can bring old values to a new key. In that case, assume the oldest time.
    const previouslyWrittenAt = row.before?.hlc ?? 0n;
    return eraseStaleValues(row, (column) => this.isStale(table, column, previouslyWrittenAt));
  }

  /**
   * Erases the dropped values from a peer's row, and hides its other stale values. Hiding is enough, because the row
   * keeps its timestamp, which still marks those values as stale.
   */
  cleanPeerRow(
    { table, hlc: writtenAt, state }: RowChange,
    tableShape: Shape,
    decoded: DecodedState | undefined,
  ): RowValues {
    if (decoded === undefined || !this.#columnDrops.has(table)) return { decoded, state };
    const mustHide = (column: string): boolean => this.isStale(table, column, writtenAt);
    const mustAlsoErase = (column: string): boolean => this.isValueDropped(table, column, writtenAt);
    const cleaned = hideOrEraseValues(tableShape, decoded, mustHide, mustAlsoErase);
    return { decoded: cleaned, state: encodeState(tableShape, cleaned.values, cleaned.unknownColumns) };
  }
}

/** Removes columns from an encoded row. Decoding it without a table gives all its values as name-value pairs. */
export function stateWithout(state: Uint8Array, columns: readonly string[]): Uint8Array {
  const allColumns = decodeState(NO_TABLE, state, state.length).unknownColumns;
  const remainingColumns = allColumns.filter(([name]) => !columns.includes(name));
  return encodeState(NO_TABLE, [], remainingColumns);
}
