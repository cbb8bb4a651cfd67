/**
 * Reads all rows of the database for a snapshot that is sent to a peer. A snapshot has three phases: the rows of the
 * schema's tables, "unknown" rows of tables that the schema lacks, and tombstones (deleted rows).
 *
 * Each row is returned with its values encoded as `state`. Its `clock` names the time and the transaction of its last
 * change.
 */
import type { SqlValue } from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import type { OwnershipMarks } from "../rows/ownership-marks.ts";
import type { RowChange } from "../rows/body-codec.ts";
import { decodeKey, encodeKey } from "../rows/row-codec.ts";
import { encodeState } from "../rows/state-codec.ts";
import { type Clock, clockOf } from "../rows/row-clock.ts";
import type { TableRows, UnknownData } from "../rows/rows.ts";
import { CLOCK_COLUMNS, type Table } from "../tables/layout.ts";
import { quoteName } from "../sql/tokens.ts";
import { type Cursor, CURSOR_BYTES_MAX, PHASE } from "./snapshot-cursor.ts";
import { keyOrder, keyRange } from "../rows/key-sql.ts";

export interface SnapshotRowsParts {
  readonly db: Database;
  readonly rows: ReadonlyMap<string, TableRows>;
  readonly unknownData: UnknownData;
  readonly marks: OwnershipMarks;
}

interface SnapshotRow {
  readonly row: RowChange;
  /** Undefined for a row that was inserted directly into the SQLite file. The caller skips such a row. */
  readonly clock: Clock | undefined;
}

export class SnapshotRows {
  readonly #parts: SnapshotRowsParts;
  readonly #statements = new Map<string, PreparedStatement>();

  constructor(parts: SnapshotRowsParts) {
    this.#parts = parts;
  }

  /** Yields the rest of the cursor's table or phase. The caller must not write until it has read all these rows. */
  *after(cursor: Cursor): Generator<SnapshotRow, void, void> {
    const { marks, db } = this.#parts;
    for (const { row, clock } of this.#readPhase(cursor)) {
      // A row may have a mark, which describes its last change of owner or, if it is deleted, names its last owner.
      const mark = marks.read(db, row.table, row.key, row.epoch);
      yield { row: mark === undefined ? row : { ...row, ...mark }, clock };
    }
  }

  #readPhase(cursor: Cursor): Iterable<SnapshotRow> {
    if (cursor.phase === PHASE.unknownRows) return this.#unknownRows(cursor);
    if (cursor.phase === PHASE.tombstones) return this.#tombstones(cursor);
    const table = this.#parts.rows.get(cursor.table)?.table;
    return table === undefined ? [] : this.#knownRows(table, cursor.key);
  }

  /** Runs a query such as `SELECT id, values…, clock… FROM t WHERE (id) > (?) ORDER BY id`. */
  *#knownRows(table: Table, after: Uint8Array): Generator<SnapshotRow, void, void> {
    const { db, unknownData } = this.#parts;
    const key = table.key.map(quoteName).join(", ");
    const columns = [key, ...table.values.map(({ column }) => quoteName(column)), ...CLOCK_COLUMNS].join(", ");
    const isAtStart = after.length === 0;
    const where = isAtStart ? "" : `WHERE ${keyRange(table.key, ">")}`;
    const params = isAtStart ? [] : decodeKey(after, CURSOR_BYTES_MAX);
    const sql = `SELECT ${columns} FROM ${quoteName(table.rowsTable)} ${where} ORDER BY ${keyOrder(table.key)}`;
    for (const cells of this.#iterate(sql, params)) {
      const keyBytes = encodeKey(cells.slice(0, table.key.length));
      const valuesThenClock = cells.slice(table.key.length);
      const clock = clockOf(valuesThenClock, table.values.length);
      // A peer may have written columns that our schema lacks. Their values are in a side table, and are sent too.
      const state = encodeState(table, valuesThenClock, unknownData.columns.read(db, table.name, keyBytes));
      // `epoch` counts the row's changes of owner, and `hlc` is its timestamp. The caller skips a row without a clock,
      // so the zeros are only placeholders.
      const { epoch, hlc } = clock ?? { epoch: 0, hlc: 0n };
      yield { row: { table: table.name, key: keyBytes, epoch, hlc, state }, clock };
    }
  }

  *#unknownRows(cursor: Cursor): Generator<SnapshotRow, void, void> {
    for (const { row, extra: state, clock } of this.#sideTableRows("_patina_aside", "state", cursor)) {
      yield { row: { ...row, state: state as Uint8Array }, clock };
    }
  }

  /** Yields the deletions. Each deletion names the row's app, which a peer that never had the row could not look up. */
  *#tombstones(cursor: Cursor): Generator<SnapshotRow, void, void> {
    for (const { row, extra: app, clock } of this.#sideTableRows("_patina_tombstones", "app", cursor)) {
      yield { row: { ...row, state: undefined, app: typeof app === "string" ? app : undefined }, clock };
    }
  }

  /** Reads the columns that unknown rows and tombstones have in common, and one extra column. */
  *#sideTableRows(sideTable: string, extraColumn: string, { table, key }: Cursor) {
    const select = `SELECT tbl, key, epoch, hlc, origin, version, ${extraColumn} FROM ${sideTable}`;
    const sql = `${select} WHERE (tbl, key) > (?, ?) ORDER BY tbl, key`;
    for (const [tbl, keyBytes, epoch, hlc, origin, version, extra] of this.#iterate(sql, [table, key])) {
      const clock = { epoch: Number(epoch), hlc: hlc as bigint, origin: Number(origin), version: Number(version) };
      yield {
        row: { table: tbl as string, key: keyBytes as Uint8Array, epoch: clock.epoch, hlc: clock.hlc },
        extra,
        clock,
      };
    }
  }

  #iterate(sql: string, params: readonly SqlValue[]): Iterable<SqlValue[]> {
    let statement = this.#statements.get(sql);
    if (statement === undefined) {
      statement = this.#parts.db.prepare(sql).raw().safeIntegers(true);
      this.#statements.set(sql, statement);
    }
    return statement.iterate(...params) as Iterable<SqlValue[]>;
  }
}
