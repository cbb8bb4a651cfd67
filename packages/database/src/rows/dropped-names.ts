/**
 * Keeps data that `patina schema drop` has erased from returning through a local write or a delayed replicated change.
 * A dropped table or column may be added again under the same name, so the timestamp (`hlc`) of a write decides what
 * happens to its data. For a column that was dropped at time 10 (`drop.before`) and added at 20 (`drop.shownFrom`):
 *
 *   written at 5    The value belongs to the old column, and is erased (`isValueDropped` and `isStale`).
 *   written at 15   Its writer had not yet heard of the drop. The value is kept, but never shown (`isStale`).
 *   written at 25   The value belongs to the new column.
 */
import type { Hlc } from "@patina/base";
import type { RowChange } from "./body-codec.js";
import { decodeState, encodeState, type DecodedState, NO_TABLE, type Shape } from "./state-codec.js";
import type { PendingRow } from "./pending-row.js";
import { eraseStaleValues, takeOutStaleValues } from "./stale-values.js";
import type { Drop, Drops } from "../tables/schema-history.js";

/** Splits a name of the form `table` or `table.column`. */
export function splitName(name: string): [table: string, column: string | undefined] {
  const dot = name.indexOf(".");
  return dot === -1 ? [name, undefined] : [name.slice(0, dot), name.slice(dot + 1)];
}

/** A row's values, decoded and as bytes. Both are undefined for a deletion. */
interface Stripped {
  readonly decoded: DecodedState | undefined;
  readonly state: Uint8Array | undefined;
}

export class DroppedNames {
  readonly #tables = new Map<string, Drop>();
  /** By table and column. */
  readonly #columns = new Map<string, Map<string, Drop>>();

  constructor({ names }: Drops) {
    for (const drop of names) {
      const [table, column] = splitName(drop.name);
      if (column === undefined) this.#tables.set(table, drop);
      else {
        const dropsByColumn = this.#columns.get(table) ?? new Map<string, Drop>();
        dropsByColumn.set(column, drop);
        this.#columns.set(table, dropsByColumn);
      }
    }
  }

  /** Whether a row with this timestamp was written before its table was dropped. */
  isRowDropped(table: string, hlc: Hlc): boolean {
    const drop = this.#tables.get(table);
    return drop !== undefined && hlc < drop.before;
  }

  /** Whether a value with this timestamp was written before its column was dropped, and must be erased. */
  isValueDropped(table: string, column: string, hlc: Hlc): boolean {
    const drop = this.#columns.get(table)?.get(column);
    return drop !== undefined && hlc < drop.before;
  }

  /** Whether a value with this timestamp predates the drop or the re-adding of its column. It is then never shown. */
  isStale(table: string, column: string, hlc: Hlc): boolean {
    const drop = this.#columns.get(table)?.get(column);
    return drop !== undefined && hlc < drop.shownFrom;
  }

  /** Removes old values of dropped columns from a local write. The row's new timestamp would make them look current. */
  removeFrom(row: PendingRow): PendingRow {
    const table = row.rows.table.name;
    if (!this.#columns.has(table)) return row;
    // Values that the write carries over date from the previous write. If this key has none, assume the oldest time,
    // because an UPDATE of the primary key may have brought the values from another row.
    const valuesWrittenAt = row.before?.hlc ?? 0n;
    return eraseStaleValues(row, (column) => this.isStale(table, column, valuesWrittenAt));
  }

  /** Removes old values of dropped columns from a row that a peer has sent. `shape` lists the table's columns here. */
  strip({ table, hlc, state }: RowChange, shape: Shape, decoded: DecodedState | undefined): Stripped {
    if (decoded === undefined || !this.#columns.has(table)) return { decoded, state };
    // First hide all stale values, by moving them to `unknownColumns`, which are stored where no query sees them.
    const { values, staleValues } = takeOutStaleValues(shape, decoded, (name) => this.isStale(table, name, hlc));
    const valuesOutsideTable = [...decoded.unknownColumns, ...staleValues].sort((a, b) => (a[0] < b[0] ? -1 : 1));
    // Then erase those that were written before the drop.
    const unknownColumns = valuesOutsideTable.filter(([name]) => !this.isValueDropped(table, name, hlc));
    return { decoded: { values, unknownColumns }, state: encodeState(shape, values, unknownColumns) };
  }
}

/** Removes columns from an encoded row of a table that this agent lacks. All its values are unknown columns. */
export function stateWithout(state: Uint8Array, columns: readonly string[]): Uint8Array {
  const { unknownColumns } = decodeState(NO_TABLE, state, state.length);
  const remainingColumns = unknownColumns.filter(([name]) => !columns.includes(name));
  return encodeState(NO_TABLE, [], remainingColumns);
}
