/**
 * Reads the columns that have a special role in a table: the one that names a row's app, its owner (the only worker
 * that may write the row), and the worker that it is about. This is the part of `TableRows` that needs no database.
 *
 * A row is given as its key and its other values, in the order of `table.key` and `table.values`.
 */
import type { SqlValue } from "@patina/base";
import { WORKER_COLUMN } from "@patina/endpoints";
import type { UnknownRow } from "./unknown-rows.ts";
import type { Table } from "../tables/layout.ts";
import { decodeState } from "./state-codec.ts";

/** The index that a `Table` gives for a column that it does not have. Looking it up in an array yields undefined. */
const NO_COLUMN = -1;

export class RoleColumns {
  readonly table: Table;

  constructor(table: Table) {
    this.table = table;
  }

  get hasOwners(): boolean {
    return this.table.ownerIndex !== NO_COLUMN;
  }

  /** The app of a row; undefined if there is no row, or its table has no app column. */
  appOf(key: readonly SqlValue[], values: readonly SqlValue[] | undefined): string | undefined {
    if (values === undefined) return undefined;
    const { appIndex, appKeyIndex } = this.table;
    const app = appKeyIndex === NO_COLUMN ? values[appIndex] : key[appKeyIndex];
    return app === null || app === undefined ? undefined : String(app);
  }

  /** The owner of a row with these values; undefined if it has none, or its table has no owner column. */
  ownerOf(values: readonly SqlValue[] | undefined): string | undefined {
    return ownerName(values?.[this.table.ownerIndex]);
  }

  /** The owner of a row that is kept in encoded form outside its table, because it does not fit the schema. */
  ownerOfUnknown({ state }: UnknownRow): string | undefined {
    if (!this.hasOwners) return undefined;
    return this.ownerOf(decodeState(this.table, state, state.length).values);
  }

  /** The column that names a row's worker: the owner column, or else `WORKER_COLUMN` in a table with an app column. */
  get workerColumn(): string | undefined {
    const { values, ownerIndex, appColumn, writable, isHidden, name } = this.table;
    if (isHidden || name.startsWith("_patina_")) return undefined;
    const ownerColumn = values[ownerIndex];
    if (ownerColumn !== undefined) return ownerColumn.name;
    return appColumn !== undefined && writable.has(WORKER_COLUMN) ? WORKER_COLUMN : undefined;
  }

  workerOf(key: readonly SqlValue[], values: readonly SqlValue[]): string | undefined {
    const { workerColumn: column, table } = this;
    if (column === undefined) return undefined;
    // The column is either part of the key or among the values.
    return ownerName(key[table.key.indexOf(column)] ?? values[table.values.findIndex(({ name }) => name === column)]);
  }
}

/** Converts the value of an owner column to a worker's name. Empty text and null mean that there is no owner. */
export function ownerName(value: SqlValue | undefined): string | undefined {
  return value === null || value === undefined || value === "" ? undefined : String(value);
}
