/**
 * Defines the file format of a delta (an incremental checkpoint), which `delta.ts` writes and reads. A file is divided
 * into parts, so that only one part at a time has to be in memory:
 *
 *   file := magic, (length u32, part)…
 *   part := count varint, changes…, (0 | 1, origin, ranges text)
 *
 * The optional end of a part lists the "empty" versions (transactions) of one origin (writer), as text such as `3-7,9`.
 * Later writes have overwritten all their rows, so only their numbers are stored.
 */
import {
  ByteReader,
  ByteWriter,
  type Change,
  changeBytes,
  type EmptyVersions,
  MalformedError,
  type OriginId,
  Ranges,
  readChange,
  VERSION_MAX,
  writeChange,
} from "@patina/base";

export const MAGIC = Buffer.from("patina-delta-1\n", "latin1");
export const PART_BYTES_MAX = 64 << 20;
const RANGES_TEXT_MAX = 1 << 20;
const ORIGIN_DIGITS = 48;
const WITHOUT_EMPTIES = 0;
const WITH_EMPTIES = 1;

export interface DeltaPart {
  readonly changes: readonly Change[];
  readonly empties: readonly EmptyVersions[];
}

export function encodePart(changes: readonly Change[], empty: EmptyVersions | undefined): Uint8Array {
  const capacity = changes.reduce((sum, change) => sum + changeBytes(change), 256);
  const writer = new ByteWriter(capacity).varint(changes.length);
  for (const change of changes) writeChange(writer, change);
  if (empty === undefined) writer.u8(WITHOUT_EMPTIES);
  else writer.u8(WITH_EMPTIES).hex(empty.origin).text(empty.versions.toString());
  return writer.done();
}

/** Throws `MalformedError` for invalid bytes. */
export function decodePart(bytes: Uint8Array): DeltaPart {
  const { length } = bytes;
  const reader = new ByteReader(bytes);
  const changes: Change[] = [];
  for (let left = reader.count(length); left > 0; left--) changes.push(readChange(reader, length));
  const empties: EmptyVersions[] = [];
  if (reader.u8() === WITH_EMPTIES) {
    const origin: OriginId = reader.hex(ORIGIN_DIGITS);
    const text = reader.text(RANGES_TEXT_MAX);
    if (!Ranges.isText(text, VERSION_MAX)) throw new MalformedError("an invalid list of versions");
    empties.push({ origin, versions: Ranges.parse(text) });
  }
  return { changes, empties };
}
