/**
 * Encodes and decodes the body of a replicated change, which lists the rows that one transaction wrote or deleted. Each
 * row's key and `state` (its other values) are already encoded. `hlc` is a timestamp, and `epoch` counts the row's
 * changes of owner. The flags say which optional fields follow:
 *
 *   body   := count, row…
 *   row    := flags u8 (1 = tombstone, 2 = own hlc, 4 = app, 8 = owner, 16 = cut), epoch, [hlc u64], table text,
 *             key bytes, [state bytes], [app text], [owner text], [cut: hlc u64, origin 24 bytes, version]
 *
 * An ordinary write has the flags 0: it has a state, and shares the timestamp of its change. The deletion of a row with
 * an app and an owner has 1 + 4 + 8, and no state.
 */
import {
  ByteReader,
  type HandoverStamp,
  type Hlc,
  MalformedError,
  ORIGIN_ID_LENGTH,
  readHlc,
  VERSION_MAX,
} from "@patina/base";
import { NAME_BYTES_MAX } from "../sqlite/limits.ts";
import { scratch } from "./scratch-writer.ts";

/** One row of a change. An undefined `state` is a deletion. */
export interface RowChange {
  readonly table: string;
  readonly key: Uint8Array;
  readonly epoch: number;
  readonly hlc: Hlc;
  readonly state: Uint8Array | undefined;
  /** For a deletion: the app of the deleted row, since a receiver may never have had the row. */
  readonly app?: string | undefined;
  /** For a deletion: the last owner. */
  readonly owner?: string | undefined;
  /** If the row has changed its owner, the timestamp of the state that the latest change of owner replaced. */
  readonly cut?: HandoverStamp | undefined;
}

const TOMBSTONE = 1;
const OWN_HLC = 2;
const APP = 4;
const OWNER = 8;
const CUT = 16;

export function encodeBody(rows: readonly RowChange[], changeHlc: Hlc): Uint8Array {
  const writer = scratch.reset().varint(rows.length);
  for (const row of rows) {
    const flags = flagsFor(row, changeHlc);
    writer.u8(flags).varint(row.epoch);
    if ((flags & OWN_HLC) !== 0) writer.u64(row.hlc);
    writer.text(row.table).bytes(row.key);
    if (row.state !== undefined) writer.bytes(row.state);
    else {
      if (row.app !== undefined) writer.text(row.app);
      if (row.owner !== undefined) writer.text(row.owner);
    }
    if (row.cut !== undefined) writer.u64(row.cut.hlc).hex(row.cut.origin).varint(row.cut.version);
  }
  return writer.done();
}

function flagsFor(row: RowChange, changeHlc: Hlc): number {
  const isDeletion = row.state === undefined;
  let flags = 0;
  if (isDeletion) flags |= TOMBSTONE;
  if (row.hlc !== changeHlc) flags |= OWN_HLC;
  if (isDeletion && row.app !== undefined) flags |= APP;
  if (isDeletion && row.owner !== undefined) flags |= OWNER;
  if (row.cut !== undefined) flags |= CUT;
  return flags;
}

/** The number of rows in a valid body. */
export function bodyRowCount(body: Uint8Array): number {
  return new ByteReader(body).varint();
}

/** Keys and states are views of `body`, not copies. */
export function decodeBody(body: Uint8Array, changeHlc: Hlc, rowsMax: number): RowChange[] {
  const reader = new ByteReader(body);
  const rows: RowChange[] = [];
  for (let left = reader.count(rowsMax); left > 0; left--) rows.push(readRow(reader, changeHlc, body.length));
  if (!reader.isAtEnd) throw new MalformedError("bytes after the last row");
  return rows;
}

function readRow(reader: ByteReader, changeHlc: Hlc, bytesMax: number): RowChange {
  const flags = reader.u8();
  const epoch = reader.varint();
  const hlc = (flags & OWN_HLC) !== 0 ? readHlc(reader) : changeHlc;
  const table = reader.text(NAME_BYTES_MAX);
  const key = reader.bytes(bytesMax);
  const state = (flags & TOMBSTONE) !== 0 ? undefined : reader.bytes(bytesMax);
  const app = (flags & APP) !== 0 ? reader.text(bytesMax) : undefined;
  const owner = (flags & OWNER) !== 0 ? reader.text(bytesMax) : undefined;
  const cut = (flags & CUT) !== 0 ? readCut(reader) : undefined;
  return { table, key, epoch, hlc, state, app, owner, cut };
}

function readCut(reader: ByteReader): HandoverStamp {
  const hlc = readHlc(reader);
  const origin = reader.hex(ORIGIN_ID_LENGTH);
  const version = reader.varint();
  if (version < 1 || version > VERSION_MAX) throw new MalformedError(`version ${version} in a cut`);
  return { hlc, origin, version };
}

/** Returns the table names that can be read from `start`, a possibly truncated or malformed body of a change. */
export function tablesNamed(start: Uint8Array): string[] {
  const tables = new Set<string>();
  const reader = new ByteReader(start);
  try {
    for (let left = reader.varint(); left > 0; left--) tables.add(readRow(reader, 0n, Number.MAX_SAFE_INTEGER).table);
  } catch (thrown) {
    if (!(thrown instanceof MalformedError)) throw thrown; // The rest cannot be read and names no tables.
  }
  return [...tables];
}
