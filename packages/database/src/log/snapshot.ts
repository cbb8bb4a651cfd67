/**
 * Reads all rows of the database in pieces, for a peer that is so far behind that copying the rows is cheaper than
 * fetching each missed change. No transaction stays open between pieces, so rows can change during the transfer. This
 * is safe because a row's timestamp only increases: the peer gets each row as it was at the start, or in a newer state.
 *
 * Rows of known tables are read first, then rows of unknown tables, and tombstones last, so that a row which is deleted
 * during the transfer is still sent as a tombstone. If the schema changes, reading starts again from the beginning.
 *
 *   cursor := schema u32, phase u8, table text, key bytes
 */
import {
  ByteReader,
  ByteWriter,
  type Change,
  hash32,
  MalformedError,
  type OriginId,
  type SqlValue,
} from "@patina/base";
import type { Database, PreparedStatement } from "@patina/sqlite";
import type { GenerationFence } from "./generation-fence.js";
import type { Origins } from "./origins.js";
import type { OwnershipMarks } from "../rows/ownership-marks.js";
import { decodeKey, encodeBody, encodeKey, encodeState, type RowChange } from "../rows/row-codec.js";
import { type Clock, clockOf, type TableRows, type UnknownData } from "../rows/rows.js";
import { CLOCK_COLUMNS, type Table } from "../tables/layout.js";
import { quoteName } from "../sql/tokens.js";

export interface SnapshotParts {
  readonly db: Database;
  readonly rows: ReadonlyMap<string, TableRows>;
  readonly unknownData: UnknownData;
  readonly marks: OwnershipMarks;
  readonly origins: Origins;
  readonly fence: GenerationFence;
  readonly schemaSql: string;
}

export interface SnapshotPiece {
  /** Rows grouped by the version that wrote them. Other rows of a version may be in other pieces. */
  readonly changes: readonly Change[];
  /** The cursor of the next piece; undefined after the last. */
  readonly next: Uint8Array | undefined;
}

interface Cursor {
  readonly phase: number;
  readonly table: string;
  /** Empty at the beginning of a table. */
  readonly key: Uint8Array;
}

interface SnapshotRow {
  readonly row: RowChange;
  /** Undefined for a row that was inserted directly into the SQLite file. Such a row is skipped. */
  readonly clock: Clock | undefined;
}

/** The phases in order. Phase 2, which needs no name, reads tombstones. */
const TABLES = 0;
const UNKNOWN_ROWS = 1;
const END = 3;
const CURSOR_BYTES_MAX = 2 << 20;
const START: Cursor = { phase: TABLES, table: "", key: new Uint8Array() };

export class SnapshotReader {
  readonly #parts: SnapshotParts;
  readonly #schemaHash: number;
  readonly #statements = new Map<string, PreparedStatement>();

  constructor(parts: SnapshotParts) {
    this.#parts = parts;
    this.#schemaHash = hash32(parts.schemaSql);
  }

  /** Reads about `bytesMax` bytes of rows, starting after the cursor or at the beginning. */
  piece(after: Uint8Array | undefined, bytesMax: number): SnapshotPiece {
    let cursor = after === undefined ? START : this.#decode(after);
    const rowsByVersion = new Map<string, { origin: OriginId; index: number; version: number; rows: RowChange[] }>();
    let bytes = 0;
    while (cursor.phase < END && bytes < bytesMax) {
      // This stays undefined if the rest of the table fits into the piece.
      let stoppedAt: Cursor | undefined;
      for (const { row, clock } of this.#read(cursor)) {
        if (clock === undefined) continue;
        const id = `${clock.origin}:${clock.version}`;
        const origin = this.#parts.origins.originOf(clock.origin);
        const group = rowsByVersion.get(id) ?? { origin, index: clock.origin, version: clock.version, rows: [] };
        group.rows.push(row);
        rowsByVersion.set(id, group);
        bytes += row.key.length + (row.state?.length ?? 0) + row.table.length;
        if (bytes < bytesMax) continue;
        // The size is checked after every row, because a single row can be a megabyte long.
        stoppedAt = { phase: cursor.phase, table: row.table, key: row.key };
        break;
      }
      cursor = stoppedAt ?? this.#afterTable(cursor);
    }
    const changes = [...rowsByVersion.values()].map(({ origin, index, version, rows }): Change => {
      // The change gets the latest timestamp of its rows, raised if a peer would take it for a write from before a
      // restore.
      const hlc = this.#parts.fence.stampOf(index, rows);
      return { origin, version, hlc, body: encodeBody(rows, hlc) };
    });
    return { changes, next: cursor.phase === END ? undefined : this.#encode(cursor) };
  }

  /** The beginning of the next table, or of the next phase after the last table. */
  #afterTable({ phase, table }: Cursor): Cursor {
    const names = phase === TABLES ? this.#tableNames() : [];
    const next = names.find((name) => name > table);
    return next === undefined ? { ...START, phase: phase + 1 } : { phase, table: next, key: START.key };
  }

  #tableNames(): string[] {
    return [...this.#parts.rows.keys()].sort();
  }

  /** The rows of the cursor's table or phase, from its key on. The caller must not write until it has read them all. */
  *#read(cursor: Cursor): Generator<SnapshotRow, void, void> {
    const { rows, marks, db } = this.#parts;
    const table = rows.get(cursor.table)?.table;
    let source: Iterable<SnapshotRow>;
    // The start cursor names no table, so it yields nothing, and `#afterTable` then moves on to the first table.
    if (cursor.phase === TABLES) source = table === undefined ? [] : this.#knownRows(table, cursor.key);
    else if (cursor.phase === UNKNOWN_ROWS) source = this.#unknownRows(cursor);
    else source = this.#tombstones(cursor);
    for (const { row, clock } of source) {
      // The ownership mark (the hand-over timestamp and the last owner) is replicated together with the row.
      const mark = marks.read(db, row.table, row.key, row.epoch);
      yield { row: mark === undefined ? row : { ...row, ...mark }, clock };
    }
  }

  *#knownRows(table: Table, after: Uint8Array): Generator<SnapshotRow, void, void> {
    const { db, unknownData } = this.#parts;
    const key = table.key.map(quoteName).join(", ");
    const columns = [key, ...table.values.map(({ column }) => quoteName(column)), ...CLOCK_COLUMNS].join(", ");
    const from = after.length === 0 ? "" : `WHERE (${key}) > (${table.key.map(() => "?").join(", ")})`;
    const sql = `SELECT ${columns} FROM ${quoteName(table.rowsTable)} ${from} ORDER BY ${key}`;
    for (const cells of this.#iterate(sql, after.length === 0 ? [] : decodeKey(after, CURSOR_BYTES_MAX))) {
      const keyBytes = encodeKey(cells.slice(0, table.key.length));
      const values = cells.slice(table.key.length);
      const clock = clockOf(values, table.values.length);
      const state = encodeState(table, values, unknownData.columns.read(db, table.name, keyBytes));
      const { epoch, hlc } = clock ?? { epoch: 0, hlc: 0n };
      yield { row: { table: table.name, key: keyBytes, epoch, hlc, state }, clock };
    }
  }

  *#unknownRows({ table, key }: Cursor): Generator<SnapshotRow, void, void> {
    const columns = "tbl, key, epoch, hlc, origin, version, state";
    for (const { row, last, clock } of this.#engineRows(`SELECT ${columns} FROM _patina_aside`, table, key)) {
      yield { row: { ...row, state: last as Uint8Array }, clock };
    }
  }

  *#tombstones({ table, key }: Cursor): Generator<SnapshotRow, void, void> {
    const columns = "tbl, key, epoch, hlc, origin, version, app";
    for (const { row, last, clock } of this.#engineRows(`SELECT ${columns} FROM _patina_tombstones`, table, key)) {
      yield { row: { ...row, state: undefined, app: typeof last === "string" ? last : undefined }, clock };
    }
  }

  /** Reads unknown rows or tombstones. Their queries differ only in the final column, which is returned as `last`. */
  *#engineRows(select: string, table: string, key: Uint8Array) {
    const sql = `${select} WHERE (tbl, key) > (?, ?) ORDER BY tbl, key`;
    for (const [tbl, keyBytes, epoch, hlc, origin, version, last] of this.#iterate(sql, [table, key])) {
      const clock = { epoch: Number(epoch), hlc: hlc as bigint, origin: Number(origin), version: Number(version) };
      yield {
        row: { table: tbl as string, key: keyBytes as Uint8Array, epoch: clock.epoch, hlc: clock.hlc },
        last,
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

  #encode({ phase, table, key }: Cursor): Uint8Array {
    return new ByteWriter().u32(this.#schemaHash).u8(phase).text(table).bytes(key).done();
  }

  /** Returns the start position if the cursor belongs to another schema, or has another release's format. */
  #decode(bytes: Uint8Array): Cursor {
    try {
      const reader = new ByteReader(bytes);
      const schema = reader.u32();
      const cursor = { phase: reader.u8(), table: reader.text(CURSOR_BYTES_MAX), key: reader.bytes(CURSOR_BYTES_MAX) };
      return schema === this.#schemaHash && reader.isAtEnd && this.#isValid(cursor) ? cursor : START;
    } catch (thrown) {
      if (thrown instanceof MalformedError) return START;
      throw thrown;
    }
  }

  /** Whether reading can continue from this cursor. Throws `MalformedError` if its key cannot be decoded. */
  #isValid({ phase, table, key }: Cursor): boolean {
    if (phase !== TABLES || key.length === 0) return phase < END;
    return decodeKey(key, CURSOR_BYTES_MAX).length === this.#parts.rows.get(table)?.table.key.length;
  }
}
