/**
 * After `patina schema drop`, every member erases the dropped table's rows, or the dropped column's values, from its
 * own database. This class erases one batch. A drop's name is `table` or `table.column`, and `before` is its time.
 * Newer rows stay, because the name may be in use again.
 *
 * Each row's `clock` holds its timestamp and its hash. Replicas compare the sum of these hashes, the digest, so every
 * erasure also corrects the digest: it subtracts the row's old hash, and adds the new hash if the row remains.
 */
import type { Hlc, SqlValue } from "@patina/base";
import type { Database } from "@patina/sqlite";
import type { Digest } from "../log/digest.ts";
import type { Origins } from "../log/origins.ts";
import { splitName, stateWithout } from "../rows/dropped-names.ts";
import { decodeKey, encodeKey, rowHash } from "../rows/row-codec.ts";
import { encodeState } from "../rows/state-codec.ts";
import type { TableRows, UnknownData } from "../rows/rows.ts";
import { quoteName } from "../sql/tokens.ts";
import { HLC_COLUMN } from "../tables/layout.ts";
import type { Drop } from "../tables/schema-history.ts";
import { keyOrder, keyRange } from "../rows/key-sql.ts";

export interface EraserParts {
  readonly db: Database;
  /** Reads and writes each table's rows, by table name. */
  readonly rows: ReadonlyMap<string, TableRows>;
  /** Side tables for "unknown" data: whole rows, or single columns, that peers have sent but the local schema lacks. */
  readonly unknownData: UnknownData;
  readonly digest: Digest;
  /** Converts a writer's local number, which a clock stores, to the writer's id, which a row's hash covers. */
  readonly origins: Origins;
}

interface Batch {
  /** The last key of the previous batch, if there was one. */
  readonly after: Uint8Array | undefined;
  readonly rowsMax: number;
}

export class BatchEraser {
  readonly #parts: EraserParts;

  constructor(parts: EraserParts) {
    this.#parts = parts;
  }

  /** Erases data in the table itself. Returns the keys that it visited, in order. */
  eraseRegularRows({ name, before }: Drop, batch: Batch): Uint8Array[] {
    const [table, column] = splitName(name);
    const tableRows = this.#parts.rows.get(table);
    if (tableRows === undefined) return [];
    const keys = this.#nextKeys(tableRows, before, batch);
    for (const key of keys) {
      if (column === undefined) this.#eraseRow(tableRows, key);
      else this.#eraseValue(tableRows, key, column);
    }
    return keys;
  }

  /** Erases data in unknown rows, whose values are encoded in one blob, `state`. Returns the keys that it visited. */
  eraseUnknownRows({ name, before }: Drop, { after, rowsMax }: Batch): Uint8Array[] {
    const [table, column] = splitName(name);
    const { db, digest, origins } = this.#parts;
    const { rows: unknownRows } = this.#parts.unknownData;
    const page = unknownRows.page(db, table, { after, before, rowsMax });
    for (const { key, row } of page) {
      if (column === undefined) {
        unknownRows.drop(db, table, key);
        digest.add(table, key, -row.clock.hash);
        continue;
      }
      const state = stateWithout(row.state, [column]);
      const clockWithWriterId = { ...row.clock, origin: origins.originOf(row.clock.origin) };
      const hash = rowHash(table, key, clockWithWriterId, state);
      unknownRows.put(db, table, key, { clock: { ...row.clock, hash }, state });
      digest.add(table, key, hash - row.clock.hash);
    }
    return page.map(({ key }) => key);
  }

  /** Returns the next batch of keys whose rows were written before the drop. */
  #nextKeys({ table }: TableRows, before: Hlc, { after: lastKey, rowsMax }: Batch): Uint8Array[] {
    const key = table.key.map(quoteName).join(", ");
    const after = lastKey && decodeKey(lastKey, lastKey.length);
    const afterLastKey = after === undefined ? "" : `AND ${keyRange(table.key, ">")}`;
    const where = `WHERE ${HLC_COLUMN} < ? ${afterLastKey}`;
    const sql = `SELECT ${key} FROM ${quoteName(table.rowsTable)} ${where} ORDER BY ${keyOrder(table.key)} LIMIT ?`;
    const keys = this.#parts.db.prepare(sql).raw().safeIntegers(true);
    return (keys.all(before, ...(after ?? []), rowsMax) as SqlValue[][]).map(encodeKey);
  }

  #eraseRow(tableRows: TableRows, keyBytes: Uint8Array): void {
    const key = decodeKey(keyBytes, keyBytes.length);
    const hash = tableRows.read(key, keyBytes)?.clock?.hash ?? 0n;
    tableRows.delete(key);
    tableRows.resetUnknownData(keyBytes); // Deletes the row's data in the side tables too.
    this.#parts.digest.add(tableRows.table.name, keyBytes, -hash);
  }

  /** Resets one column of a row to its default. The row gets a new hash, but keeps its timestamp. */
  #eraseValue(tableRows: TableRows, keyBytes: Uint8Array, column: string): void {
    const key = decodeKey(keyBytes, keyBytes.length);
    const row = tableRows.read(key, keyBytes);
    if (row?.clock === undefined) return;
    const { table } = tableRows;
    // `table.values` defines the non-key columns, and `row.values` has their values in the same order.
    const values = table.values.map(({ name, defaultValue }, i) =>
      name === column ? defaultValue : (row.values[i] ?? null),
    );
    // If the local schema lacks the column, the value is among the row's unknown columns instead.
    const unknownToKeep = row.unknownColumns.filter(([name]) => name !== column);
    const clockWithWriterId = { ...row.clock, origin: this.#parts.origins.originOf(row.clock.origin) };
    const hash = rowHash(table.name, keyBytes, clockWithWriterId, encodeState(table, values, unknownToKeep));
    if (hash === row.clock.hash) return; // The row has no value to erase.
    // This is empty if the table lacks the column. The update then stores only the new hash.
    const changedColumnIndexes = table.values.flatMap(({ name }, i) => (name === column ? [i] : []));
    tableRows.update(key, changedColumnIndexes, values, { ...row.clock, hash });
    tableRows.resetUnknownData(keyBytes, unknownToKeep); // Leaves only `unknownToKeep` in the side tables.
    this.#parts.digest.add(table.name, keyBytes, hash - row.clock.hash);
  }
}
