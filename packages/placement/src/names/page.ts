/**
 * Reads and edits one page of a `NameTable`: a sequence of sorted names with their values, packed into bytes. Names are
 * prefix-compressed, so each entry omits the prefix that it shares with the previous name:
 *
 *   shared length │ length of the rest │ length of the value │ rest of the name │ value
 *
 * A length takes one byte below 128, and otherwise two. The shared prefix is always the longest possible, so a search
 * can skip most entries without comparing their names.
 */
import { assert } from "@patina/base";

/** The largest length that fits into two bytes. */
const LENGTH_MAX = 0x7fff;

/** A growable buffer, of which only the first `length` bytes are in use. */
export interface Bytes {
  bytes: Uint8Array;
  length: number;
}

/** A cursor over a page's entries. It is reused, so that a search allocates nothing. */
export class PageReader {
  /** Where the entry, the rest of its name, its value and the next entry begin. */
  at = 0;
  restAt = 0;
  valueAt = 0;
  end = 0;
  /** How many bytes the entry's name shares with the previous name. */
  shared = 0;
  /** After `seek`: how many bytes the key shares with the name before `at`, and with the name at `at`. */
  sharedBefore = 0;
  sharedAfter = 0;

  read(bytes: Uint8Array, at: number): void {
    this.at = this.restAt = at;
    this.shared = this.#length(bytes);
    const restLength = this.#length(bytes);
    const valueLength = this.#length(bytes);
    this.valueAt = this.restAt + restLength;
    this.end = this.valueAt + valueLength;
  }

  /** Moves to the first name that is not before `key`, or to the page's end. True if that name is the key. */
  seek({ bytes, length }: Bytes, key: Bytes): boolean {
    // `matched` is how many bytes the key shares with the previous name, which sorts before the key. An entry that
    // shares more with that name also sorts before the key, and one that shares less sorts after it. Only the remaining
    // entries need their bytes compared.
    let matched = 0;
    for (let at = 0; at < length; at = this.end) {
      this.read(bytes, at);
      if (this.shared > matched) continue;
      this.sharedBefore = matched;
      this.sharedAfter = this.shared;
      if (this.shared < matched) return false;
      let next = this.restAt;
      for (; next < this.valueAt && matched < key.length && bytes[next] === key.bytes[matched]; next++) matched++;
      this.sharedAfter = matched;
      if (matched === key.length) return next === this.valueAt;
      if (next < this.valueAt && (bytes[next] ?? 0) > (key.bytes[matched] ?? 0)) return false;
    }
    this.at = this.end = length;
    this.sharedBefore = matched;
    return false;
  }

  /** Like `seek`, for a key that comes after `last`, the page's last name. */
  toEnd({ length }: Bytes, last: Bytes, key: Bytes): false {
    let matched = 0;
    while (matched < last.length && last.bytes[matched] === key.bytes[matched]) matched++;
    this.at = this.end = length;
    this.sharedBefore = matched;
    return false;
  }

  /** `name` holds the previous entry's name, and is updated to hold this entry's name. */
  completeName(bytes: Uint8Array, name: Bytes): void {
    name.length = this.shared;
    append(name, bytes, this.restAt, this.valueAt);
  }

  /** Reads the length at `restAt`, and advances `restAt` past it. */
  #length(bytes: Uint8Array): number {
    const first = bytes[this.restAt++] ?? 0;
    return first < 0x80 ? first : ((first & 0x7f) << 8) | (bytes[this.restAt++] ?? 0);
  }
}

export function emptyBytes(): Bytes {
  return { bytes: new Uint8Array(), length: 0 };
}

/** Makes room for `length` bytes in all. */
export function reserve(to: Bytes, length: number): void {
  if (length <= to.bytes.length) return;
  const larger = new Uint8Array(2 * length);
  larger.set(to.bytes);
  to.bytes = larger;
}

/** For a few bytes, a loop is faster than `subarray` and `set`. */
export function append(to: Bytes, from: Uint8Array, start: number, end: number): void {
  reserve(to, to.length + end - start);
  for (let at = start; at < end; at++) to.bytes[to.length++] = from[at] ?? 0;
}

export function appendLength(to: Bytes, length: number): void {
  assert(length <= LENGTH_MAX, "a length fits into two bytes");
  reserve(to, to.length + 2);
  if (length >= 0x80) to.bytes[to.length++] = 0x80 | (length >> 8);
  to.bytes[to.length++] = length & 0xff;
}

const reader = new PageReader();
/** A scratch buffer for the bytes that an edit inserts. */
const patch = emptyBytes();

/**
 * Inserts, replaces or removes the key's entry. `cursor` must just have searched this page for the key, with the result
 * `isFound`.
 */
export function edit(page: Bytes, cursor: PageReader, isFound: boolean, key: Bytes, value: Bytes | undefined): void {
  const { at, sharedBefore } = cursor;
  patch.length = 0;
  if (value !== undefined) {
    appendLengths(sharedBefore, key.length - sharedBefore, value.length);
    append(patch, key.bytes, sharedBefore, key.length);
    append(patch, value.bytes, 0, value.length);
  }
  let keptFrom = isFound ? cursor.end : at;
  const isInsertion = !isFound && value !== undefined;
  const isRemoval = isFound && value === undefined;
  // An insertion or a removal gives the next entry a new predecessor, and so a new shared prefix.
  if (keptFrom < page.length && (isInsertion || isRemoval)) {
    reader.read(page.bytes, keptFrom);
    keptFrom = reencodePrefix(isFound ? Math.min(sharedBefore, reader.shared) : cursor.sharedAfter, key);
  }
  const length = at + patch.length + page.length - keptFrom;
  reserve(page, length);
  if (keptFrom < page.length) page.bytes.copyWithin(at + patch.length, keptFrom, page.length);
  page.length = at;
  append(page, patch.bytes, 0, patch.length);
  page.length = length;
}

/**
 * Splits off and returns the second half of a page, and writes that half's first name to `first`. A page with a single
 * entry is not split.
 */
export function split(page: Bytes, first: Bytes): Bytes | undefined {
  for (let at = 0; at < page.length; at = reader.end) {
    reader.read(page.bytes, at);
    reader.completeName(page.bytes, first);
    // Split before the first entry of the second half, or else before the last entry.
    if (at === 0 || (at < page.length / 2 && reader.end < page.length)) continue;
    patch.length = 0;
    const keptFrom = reencodePrefix(0, first);
    const bytes = new Uint8Array(patch.length + page.length - keptFrom);
    bytes.set(patch.bytes.subarray(0, patch.length));
    bytes.set(page.bytes.subarray(keptFrom, page.length), patch.length);
    page.length = at;
    return { bytes, length: bytes.length };
  }
  return undefined;
}

/**
 * Re-encodes the start of the reader's entry for a new predecessor, with which it shares `shared` bytes. The new start
 * goes into `patch`, and bytes that are no longer shared are taken from `name`. Returns the offset from which the
 * entry's old bytes can be kept.
 */
function reencodePrefix(shared: number, name: Bytes): number {
  const { restAt, valueAt, end, shared: before } = reader;
  appendLengths(shared, valueAt - restAt + before - shared, end - valueAt);
  append(patch, name.bytes, shared, Math.max(shared, before));
  return restAt + Math.max(0, shared - before);
}

function appendLengths(shared: number, rest: number, value: number): void {
  appendLength(patch, shared);
  appendLength(patch, rest);
  appendLength(patch, value);
}
