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
/** A scratch buffer for the bytes that an edit inserts. */
const patch = emptyBytes();

/**
 * Inserts, replaces or removes the key's entry. `cursor` must just have searched this page for the key, with the result
 * `isFound`.
 */
export function edit(page: Bytes, cursor: PageReader, isFound: boolean, key: Bytes, value: Bytes | undefined): void {
  // The key belongs at the offset `at`, and shares this many bytes with the names before and after it.
  const { at, sharedBefore, sharedAfter } = cursor;
  patch.length = 0;
  if (value !== undefined) {
    appendLengths(sharedBefore, key.length - sharedBefore, value.length);
    append(patch, key.bytes, sharedBefore, key.length);
    append(patch, value.bytes, 0, value.length);
  }
  let tailAt = isFound ? cursor.end : at; // Where the unchanged end of the page begins.
  const isInsertion = !isFound && value !== undefined;
  const isRemoval = isFound && value === undefined;
  // An insertion or a removal gives the next entry a new predecessor, and so a new shared prefix.
  if (tailAt < page.length && (isInsertion || isRemoval)) {
    nextEntry.read(page.bytes, tailAt);
    // After a removal, the two neighbours share only what both shared with the removed name.
    const nextShared = isRemoval ? Math.min(sharedBefore, nextEntry.shared) : sharedAfter;
    tailAt = patchNextEntry(nextShared, key);
  }
  replaceWithPatch(page, at, tailAt);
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
    const tailAt = patchNextEntry(0, first);
    const bytes = new Uint8Array(patch.length + page.length - tailAt);
    bytes.set(patch.bytes.subarray(0, patch.length));
    bytes.set(page.bytes.subarray(tailAt, page.length), patch.length);
    page.length = at;
    return { bytes, length: bytes.length };
  }
  return undefined;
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
  // A shorter prefix adds bytes to the start of the rest, and a longer prefix drops bytes from it.
  append(patch, name.bytes, shared, Math.max(shared, oldShared));
  return restAt + Math.max(0, shared - oldShared);
}

function appendLengths(shared: number, rest: number, value: number): void {
  appendLength(patch, shared);
  appendLength(patch, rest);
  appendLength(patch, value);
}
