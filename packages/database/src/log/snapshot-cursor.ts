/**
 * Describes how far a peer has got in reading a snapshot, which is a copy of all rows that is sent in pieces. The peer
 * receives an encoded cursor with each piece, and sends it back to request the next one.
 *
 *   cursor := schema hash u32, phase u8, table text, key bytes
 */
import { ByteReader, ByteWriter, MalformedError } from "@patina/base";
import { decodeKey } from "../rows/row-codec.ts";
import type { TableRows } from "../rows/rows.ts";

/** The phases in order: the schema's tables, the rows of tables that the schema lacks, and the deleted rows. */
export const PHASE = { tables: 0, unknownRows: 1, tombstones: 2, end: 3 } as const;

export interface Cursor {
  readonly phase: number;
  readonly table: string;
  /** The key of the last row that was read. Empty at the beginning of a table. */
  readonly key: Uint8Array;
}

export const CURSOR_BYTES_MAX = 2 << 20;
/** This cursor names no table, so it yields no rows, and `afterTable` then moves on to the first table. */
export const START: Cursor = { phase: PHASE.tables, table: "", key: new Uint8Array() };

type Tables = ReadonlyMap<string, TableRows>;

/** The beginning of the next table, or of the next phase. Only the first phase reads its tables one at a time. */
export function afterTable({ phase, table }: Cursor, tables: Tables): Cursor {
  const names = phase === PHASE.tables ? [...tables.keys()].sort() : [];
  const next = names.find((name) => name > table);
  return next === undefined ? { ...START, phase: phase + 1 } : { phase, table: next, key: START.key };
}

export function encodeCursor({ phase, table, key }: Cursor, schemaHash: number): Uint8Array {
  return new ByteWriter().u32(schemaHash).u8(phase).text(table).bytes(key).done();
}

/** Returns the start position if the cursor belongs to another schema, or has another release's format. */
export function decodeCursor(bytes: Uint8Array, schemaHash: number, tables: Tables): Cursor {
  try {
    const reader = new ByteReader(bytes);
    const isSameSchema = reader.u32() === schemaHash;
    const cursor = { phase: reader.u8(), table: reader.text(CURSOR_BYTES_MAX), key: reader.bytes(CURSOR_BYTES_MAX) };
    if (!isSameSchema || !reader.isAtEnd) return START;
    return canContinueFrom(cursor, tables) ? cursor : START;
  } catch (thrown) {
    if (thrown instanceof MalformedError) return START;
    throw thrown;
  }
}

/** Within a table, the key must have one value for each key column. Throws `MalformedError` if it cannot be decoded. */
function canContinueFrom({ phase, table, key }: Cursor, tables: Tables): boolean {
  const isWithinTable = phase === PHASE.tables && key.length > 0;
  if (!isWithinTable) return phase < PHASE.end;
  return decodeKey(key, CURSOR_BYTES_MAX).length === tables.get(table)?.table.key.length;
}
