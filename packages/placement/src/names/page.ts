/**
 * Defines the format of a `NameTable`'s pages, and searches them. A page is a sequence of sorted names with their
 * values. Each entry omits the prefix that it shares with the previous name:
 *
 *   shared length │ length of the rest │ length of the value │ rest of the name │ value
 *
 * For example, `shop` followed by `shot`, each with a 9-byte value, is `0│4│9│shop│…` and `3│1│9│t│…`.
 *
 * A length below 128 takes one byte, and a larger length takes two. The shared prefix is always the longest possible,
 * so a search can skip most entries without comparing their names.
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
  /** The offset of the current entry. */
  at = 0;
  /** The offset of the rest of the name, which is the part after the shared prefix. */
  restAt = 0;
  valueAt = 0;
  /** The offset of the next entry. */
  end = 0;
  /** How many bytes the entry's name shares with the previous name. */
  shared = 0;
  /** After `seek`: how many bytes the key shares with the name before it. An inserted key omits these bytes. */
  sharedBefore = 0;
  /** After `seek`: how many bytes the key shares with the name after it. That name omits them once the key is added. */
  sharedAfter = 0;

  read(bytes: Uint8Array, at: number): void {
    this.at = this.restAt = at;
    this.shared = this.#readLength(bytes);
    const restLength = this.#readLength(bytes);
    const valueLength = this.#readLength(bytes);
    this.valueAt = this.restAt + restLength;
    this.end = this.valueAt + valueLength;
  }

  /** Moves to the first name that is not before `key`, or to the page's end. Returns whether the key was found. */
  seek({ bytes, length }: Bytes, key: Bytes): boolean {
    // How many bytes the key shares with the previous name. For the key `shot` after the name `shed`, that is 2.
    let matched = 0;
    for (let at = 0; at < length; at = this.end) {
      this.read(bytes, at);
      // A name that shares more than 2 bytes with `shed`, such as `shelf`, also begins with `she`, so precedes `shot`.
      if (this.shared > matched) continue;
      this.sharedBefore = matched;
      this.sharedAfter = this.shared;
      // A name that shares fewer, such as `site`, sorts after every name that begins with `sh`, and so after `shot`.
      if (this.shared < matched) return false;

      // A name that shares exactly 2 bytes, such as `shop`, must be compared with the key byte by byte.
      const nameEnd = this.valueAt;
      let nameAt = this.restAt;
      while (nameAt < nameEnd && matched < key.length && bytes[nameAt] === key.bytes[matched]) {
        nameAt++;
        matched++;
      }
      this.sharedAfter = matched;
      const nameStartsWithKey = matched === key.length;
      if (nameStartsWithKey) return nameAt === nameEnd;
      const isPastKey = nameAt < nameEnd && (bytes[nameAt] ?? 0) > (key.bytes[matched] ?? 0);
      if (isPastKey) return false;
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

  /** Decodes this entry's name into `name`, which must hold the previous entry's name. */
  completeName(bytes: Uint8Array, name: Bytes): void {
    name.length = this.shared;
    append(name, bytes, this.restAt, this.valueAt);
  }

  /** Reads the length at `restAt`, and advances `restAt` past it. */
  #readLength(bytes: Uint8Array): number {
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

/** Appends a range of `from` to `to`. For a few bytes, a loop is faster than `subarray` and `set`. */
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

/**
 * Encodes a name as bytes that sort in the same order as JavaScript strings. Each UTF-16 code unit is encoded
 * separately, in the way that UTF-8 encodes a character. Real UTF-8 would sort emoji differently, and would give the
 * same bytes to two names with different unpaired surrogates.
 *
 *   below 0x80    0xxxxxxx
 *   below 0x800   110xxxxx 10xxxxxx            for example, é (0xe9) is c3 a9
 *   otherwise     1110xxxx 10xxxxxx 10xxxxxx
 */
export function encodeName(name: string, to: Bytes): void {
  reserve(to, 3 * name.length);
  const { bytes } = to;
  let at = 0;
  for (let i = 0; i < name.length; i++) {
    const unit = name.charCodeAt(i);
    if (unit < 0x80) bytes[at++] = unit;
    else {
      if (unit < 0x800) bytes[at++] = 0xc0 | (unit >> 6);
      else {
        bytes[at++] = 0xe0 | (unit >> 12);
        bytes[at++] = 0x80 | ((unit >> 6) & 0x3f);
      }
      bytes[at++] = 0x80 | (unit & 0x3f);
    }
  }
  to.length = at;
}

export function decodeName({ bytes, length }: Bytes): string {
  const units: number[] = [];
  for (let at = 0; at < length;) {
    const lead = bytes[at++] ?? 0;
    if (lead < 0x80) {
      units.push(lead);
      continue;
    }
    let unit = lead & 0x1f;
    const continuationBytes = lead < 0xe0 ? 1 : 2;
    for (let i = 0; i < continuationBytes; i++) unit = (unit << 6) | ((bytes[at++] ?? 0) & 0x3f);
    units.push(unit);
  }
  return String.fromCharCode(...units);
}
