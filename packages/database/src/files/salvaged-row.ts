/**
 * Defines the lines of a salvage file, which saves the rows that a restore would lose, and converts a change (the
 * encoded rows of one transaction) to such lines. The old database may be damaged, so a row that cannot be read is
 * reported and skipped, and does not keep the others from being saved.
 */
import { type Change, hlcToMs, MalformedError, must, type SqlValue, valueToJson } from "@patina/base";
import { decodeBody, type RowChange } from "../rows/body-codec.ts";
import { decodeKey } from "../rows/row-codec.ts";
import { decodeState } from "../rows/state-codec.ts";
import { RESERVED_PREFIX } from "../sql/reserved.ts";
import type { Table } from "../tables/layout.ts";
import { defaultDatabaseLimits } from "../sqlite/limits.ts";

/** A line of a salvage file. */
export interface SalvagedRow {
  readonly table: string;
  /** Key and values by column. Only the key for a deleted row. */
  readonly values: Readonly<Record<string, ReturnType<typeof valueToJson>>>;
  readonly deleted: boolean;
  /** The writer's node and database id, 48 hex digits. */
  readonly origin: string;
  /** The transaction's number among those of its writer. */
  readonly version: number;
  /** The time by the writer's clock, in ISO 8601. */
  readonly at: string;
  /** How often the row had changed its owner. Files of earlier releases lack it. */
  readonly epoch?: number;
  /**
   * Set for a deletion whose tombstone had been purged. `origin` and `version` are then those of the deleted row, and
   * `at` is the latest time at which the deletion can have happened.
   */
  readonly forgotten?: true;
  /** Set if a repair of keys saved the row on its writer's own node. Other nodes may have wrong values for this write. */
  readonly original?: true;
}

export type OnUnreadable = (error: unknown) => void;

/** Whether the restore loses this state of a row. Other rows are not saved. */
export type IsLost = (table: Table, row: RowChange) => boolean;

/** Converts a change to lines of the file. System tables are skipped, since they describe the replaced cluster. */
export function linesOf(
  { origin, version, hlc, body }: Change,
  tables: ReadonlyMap<string, Table>,
  isLost: IsLost,
  onUnreadable: OnUnreadable,
): SalvagedRow[] {
  const { transactionRowsMax, rowBytesMax } = defaultDatabaseLimits;
  const convert = (row: RowChange): SalvagedRow[] => {
    const table = tables.get(row.table);
    if (table === undefined || row.table.startsWith(RESERVED_PREFIX)) return [];
    const keyValues = decodeKey(row.key, rowBytesMax);
    if (keyValues.length !== table.key.length) throw new MalformedError(`a key that does not fit ${table.name}`);
    if (!isLost(table, row)) return [];
    const key = keyValues.map((value, i) => [must(table.key[i], "a key column"), value] as const);
    const deleted = row.state === undefined;
    const values = row.state === undefined ? [] : visibleValues(table, row.state, rowBytesMax);
    const json = Object.fromEntries([...key, ...values].map(([name, value]) => [name, valueToJson(value)]));
    const at = new Date(hlcToMs(row.hlc)).toISOString();
    return [{ table: row.table, values: json, deleted, origin, version, at, epoch: row.epoch }];
  };
  const rows = [...readUntilError(() => decodeBody(body, hlc, transactionRowsMax), onUnreadable)];
  return rows.flatMap((row) => [...readUntilError(() => convert(row), onUnreadable)]);
}

function visibleValues(table: Table, state: Uint8Array, bytesMax: number): (readonly [string, SqlValue])[] {
  const decoded = decodeState(table, state, bytesMax);
  return table.values.flatMap(({ name, isHidden }, i) =>
    isHidden ? [] : [[name, decoded.values[i] ?? null] as const],
  );
}

/** Yields items until `read` fails. Errors of the consumer, such as a full disk, are not caught. */
export function* readUntilError<T>(read: () => Iterable<T>, onUnreadable: OnUnreadable): Generator<T> {
  try {
    yield* read();
  } catch (thrown) {
    onUnreadable(thrown);
  }
}
