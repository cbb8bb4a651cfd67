/**
 * Changes one page of a `NameTable`. A page is a run of sorted entries, each of which omits the prefix that its name
 * shares with the previous name:
 *
 *   shared length │ length of the rest │ length of the value │ rest of the name │ value
 *
 * An entry therefore has to be re-encoded when its predecessor changes. After `shop`, the name `shot` is stored as 3
 * shared bytes and `t`. If `shop` is removed from the start of the page, it becomes 0 shared bytes and `shot`.
 */
import { append, appendLength, type Bytes, emptyBytes, PageReader, reserve } from "./page.js";

/** Reads the entry whose predecessor changes. `restAt`, `valueAt` and `end` are then that entry's offsets. */
const nextEntry = new PageReader();
/** A scratch buffer. Each edit builds its new bytes here, and then splices them into the page. */
const patch = emptyBytes();

/**
 * Inserts, replaces or removes the key's entry. `cursor` must just have searched this page for the key, with the result
 * `isFound`. The cursor then has the offset where the key belongs (`at`), and the number of bytes that the key shares
 * with its two neighbours (`sharedBefore` and `sharedAfter`).
 */
export function edit(page: Bytes, cursor: PageReader, isFound: boolean, key: Bytes, value: Bytes | undefined): void {
  if (value === undefined) {
    if (isFound) remove(page, cursor, key);
  } else if (isFound) replace(page, cursor, key, value);
  else insert(page, cursor, key, value);
}

/** The entry's name stays the same, so the next entry is not affected. */
function replace(page: Bytes, { at, end, sharedBefore }: PageReader, key: Bytes, value: Bytes): void {
  startPatchWithEntry(sharedBefore, key, value);
  replaceWithPatch(page, at, end);
}

function insert(page: Bytes, { at, sharedBefore, sharedAfter }: PageReader, key: Bytes, value: Bytes): void {
  startPatchWithEntry(sharedBefore, key, value);
  const isLast = at >= page.length;
  if (isLast) return replaceWithPatch(page, at, at);
  nextEntry.read(page.bytes, at);
  const unchangedFrom = patchNextEntry(sharedAfter, key);
  replaceWithPatch(page, at, unchangedFrom);
}

function remove(page: Bytes, { at, end, sharedBefore }: PageReader, key: Bytes): void {
  patch.length = 0;
  const isLast = end >= page.length;
  if (isLast) return replaceWithPatch(page, at, end);
  nextEntry.read(page.bytes, end);
  // The two neighbours share only what both shared with the removed name.
  const unchangedFrom = patchNextEntry(Math.min(sharedBefore, nextEntry.shared), key);
  replaceWithPatch(page, at, unchangedFrom);
}

function startPatchWithEntry(shared: number, key: Bytes, value: Bytes): void {
  patch.length = 0;
  appendLengths(shared, key.length - shared, value.length);
  append(patch, key.bytes, shared, key.length);
  append(patch, value.bytes, 0, value.length);
}

/**
 * Re-encodes the start of `nextEntry` for a new predecessor, with which it shares `shared` bytes. The new start
 * goes into `patch`, and bytes that are no longer shared are taken from `name`. Returns the offset from which the
 * entry's old bytes can be kept.
 */
function patchNextEntry(shared: number, name: Bytes): number {
  const { restAt, valueAt, end, shared: oldShared } = nextEntry;
  const nameLength = oldShared + (valueAt - restAt);
  appendLengths(shared, nameLength - shared, end - valueAt);
  // A longer prefix covers the first bytes of the old rest, so those are skipped.
  if (shared >= oldShared) return restAt + (shared - oldShared);
  // With a shorter prefix, the entry must store the bytes that it no longer shares, such as `sho` before `t`.
  append(patch, name.bytes, shared, oldShared);
  return restAt;
}

function appendLengths(shared: number, rest: number, value: number): void {
  appendLength(patch, shared);
  appendLength(patch, rest);
  appendLength(patch, value);
}

/** Replaces the page's bytes from `start` up to `end` with `patch`. */
function replaceWithPatch(page: Bytes, start: number, end: number): void {
  const newLength = page.length - (end - start) + patch.length;
  reserve(page, newLength);
  if (end < page.length) page.bytes.copyWithin(start + patch.length, end, page.length);
  page.length = start; // Makes `append` write into the gap.
  append(page, patch.bytes, 0, patch.length);
  page.length = newLength;
}

/**
 * Splits off and returns the second half of a page, and writes that half's first name to `first`. A page with a single
 * entry is not split.
 */
export function split(page: Bytes, first: Bytes): Bytes | undefined {
  for (let at = 0; at < page.length; at = nextEntry.end) {
    nextEntry.read(page.bytes, at);
    nextEntry.completeName(page.bytes, first);
    // Split before the first entry of the second half, or else before the last entry.
    const isSplitPoint = at >= page.length / 2 || nextEntry.end >= page.length;
    if (at === 0 || !isSplitPoint) continue;
    patch.length = 0;
    const unchangedFrom = patchNextEntry(0, first);
    const bytes = new Uint8Array(patch.length + page.length - unchangedFrom);
    bytes.set(patch.bytes.subarray(0, patch.length));
    bytes.set(page.bytes.subarray(unchangedFrom, page.length), patch.length);
    page.length = at;
    return { bytes, length: bytes.length };
  }
  return undefined;
}
