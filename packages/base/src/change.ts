/**
 * Defines a change, the unit of replication, and its binary encoding. A change holds the rows that one transaction
 * wrote, and is never split up. It is identified by its origin (the database that wrote it) and its version (the
 * transaction's sequence number there).
 *
 * Gossip transports the body without reading it; only the database encodes and decodes it. The body of a new change is
 * captured inside the writing transaction, so peers get exactly what was committed. An older change may instead be
 * rebuilt from the current rows.
 */
import type { Hlc } from "./hlc.ts";
import { type OriginId, ORIGIN_ID_LENGTH } from "./ids.ts";
import type { ByteWriter } from "./byte-writer.ts";
import { type ByteReader, MalformedError } from "./bytes.ts";

export interface Change {
  readonly origin: OriginId;
  readonly version: number;
  /** When the transaction was committed, by the origin's hybrid logical clock. */
  readonly hlc: Hlc;
  readonly body: Uint8Array;
  /**
   * A hash of this change and the previous version's hash, which therefore covers the origin's whole history. It
   * reveals when two copies of a database have written different histories under one origin id. It is absent if the
   * change was rebuilt from current rows, because the bytes then differ from the committed ones.
   */
  readonly chain?: bigint;
}

/** The value that stands for an absent `chain` in the encoding. */
const NO_CHAIN = 0n;

/** The maximum encoded size of a change, excluding its body: the origin, version, timestamp, chain and body length. */
const HEADER_BYTES_MAX = ORIGIN_ID_LENGTH / 2 + 8 + 8 + 8 + 4;

export function changeBytes(change: Change): number {
  return HEADER_BYTES_MAX + change.body.length;
}

export function writeChange(writer: ByteWriter, change: Change): void {
  const { origin, version, hlc, body, chain = NO_CHAIN } = change;
  writer.hex(origin).varint(version).u64(hlc).u64(chain).bytes(body);
}

/** The greatest possible version. Its successor is still a safe integer. */
export const VERSION_MAX = Number.MAX_SAFE_INTEGER - 1;

/**
 * The greatest timestamp that is accepted from outside (the year 4199). Clocks advance to the timestamps that they
 * receive, so this limit keeps them far from overflowing.
 */
export const HLC_MAX: Hlc = (1n << 62n) - 1n;

/** Reads a timestamp, and rejects one above `HLC_MAX`. */
export function readHlc(reader: ByteReader): Hlc {
  const hlc = reader.u64();
  if (hlc > HLC_MAX) throw new MalformedError("a stamp beyond 62 bits");
  return hlc;
}

export function readChange(reader: ByteReader, bodyBytesMax: number): Change {
  const origin = reader.hex(ORIGIN_ID_LENGTH);
  const version = reader.varint();
  if (version < 1 || version > VERSION_MAX) throw new MalformedError(`version ${version}`);
  const hlc = readHlc(reader);
  const chain = reader.u64();
  const body = reader.bytes(bodyBytesMax).slice();
  return chain === NO_CHAIN ? { origin, version, hlc, body } : { origin, version, hlc, body, chain };
}
