/**
 * Encodes the entries of the sorted map in which a router holds millions of app names. To save memory, entries are
 * packed into buffers (pages), and each omits the prefix that its name shares with the previous name:
 *
 *   shared length │ length of the rest │ length of the value │ rest of the name │ value
 *
 * After `shop`, the name `shot` with a 9-byte value is `3│1│9│t│…`. At the start of a page, it is `0│4│9│shot│…`.
 */
import { append, appendLength, type Bytes, type PageReader } from "./page.js";

/** Appends a whole entry to `out`, without the first `shared` bytes of its name. */
export function encodeEntry(out: Bytes, shared: number, name: Bytes, value: Bytes): void {
  appendLengths(out, shared, name.length - shared, value.length);
  append(out, name.bytes, shared, name.length);
  append(out, value.bytes, 0, value.length);
}

/**
 * An insertion or a removal gives the next entry a new predecessor, with which it shares `newShared` bytes. This
 * appends that entry's new start to `out`, and returns the offset in the page from which its old bytes can be kept.
 * `prefixSource` is any name that begins with the prefix that the entry has omitted so far.
 */
export function reencodeStart(out: Bytes, entry: PageReader, newShared: number, prefixSource: Bytes): number {
  const oldShared = entry.shared;
  const oldRestLength = entry.valueAt - entry.restAt;
  const nameLength = oldShared + oldRestLength;
  const valueLength = entry.end - entry.valueAt;
  appendLengths(out, newShared, nameLength - newShared, valueLength);
  // From `0│4│9│shot` to `3│1│9│t`: skip the stored `sho`.
  if (newShared >= oldShared) return entry.restAt + (newShared - oldShared);
  // From `3│1│9│t` to `0│4│9│shot`: add `sho`, and keep the stored `t`.
  append(out, prefixSource.bytes, newShared, oldShared);
  return entry.restAt;
}

function appendLengths(out: Bytes, shared: number, rest: number, value: number): void {
  appendLength(out, shared);
  appendLength(out, rest);
  appendLength(out, value);
}
