/**
 * Changes one page of a `NameTable`. A page is a run of sorted entries, each of which omits the prefix that its name
 * shares with the previous name: after `shop`, `shot` is stored as 3 shared bytes and `t`. Inserting or removing an
 * entry therefore also changes the start of the next entry.
 *
 * Each edit encodes its new bytes into a patch, and then splices the patch into the page.
 */
import { encodeEntry, reencodeStart } from "./entry-encoding.js";
import { type Bytes, emptyBytes, PageReader, reserve } from "./page.js";

/** The result of searching the page for a name. */
interface Position {
  /** The offset at which the name's entry starts, or would be inserted. */
  readonly at: number;
  /** The offset at which the entry ends, if it exists. */
  readonly end: number;
  /** How many bytes the name shares with the previous name. */
  readonly sharedBefore: number;
  /** How many bytes the name shares with the next name. Only an insertion uses this. */
  readonly sharedAfter: number;
}

export function replaceEntry(page: Bytes, { at, end, sharedBefore }: Position, name: Bytes, value: Bytes): void {
  const patch = emptyPatch();
  encodeEntry(patch, sharedBefore, name, value);
  splice(page, at, end, patch);
}

export function insertEntry(page: Bytes, { at, sharedBefore, sharedAfter }: Position, name: Bytes, value: Bytes): void {
  const patch = emptyPatch();
  encodeEntry(patch, sharedBefore, name, value);
  const next = entryAt(page, at);
  if (next === undefined) return splice(page, at, at, patch);
  // The next entry may share more with the new name than with its old predecessor: after inserting `shop`, `shot`
  // shrinks to `t`. Add the next entry's new start to the patch, and leave the rest of that entry in the page.
  const unchangedFrom = reencodeStart(patch, next, sharedAfter, name);
  splice(page, at, unchangedFrom, patch);
}

export function removeEntry(page: Bytes, { at, end, sharedBefore }: Position, name: Bytes): void {
  const patch = emptyPatch();
  const next = entryAt(page, end);
  if (next === undefined) return splice(page, at, end, patch);
  // The previous and the next name become neighbours, and share only the prefix that both shared with the removed name.
  // Removing `shop` between `shed` (2 bytes shared) and `shot` (3) leaves 2, so `shot` grows from `t` to `ot`.
  const sharedByNeighbours = Math.min(sharedBefore, next.shared);
  const unchangedFrom = reencodeStart(patch, next, sharedByNeighbours, name);
  splice(page, at, unchangedFrom, patch);
}

/** Replaces the page's bytes from `start` up to `end` with the patch. */
function splice(page: Bytes, start: number, end: number, patch: Bytes): void {
  const newLength = page.length - (end - start) + patch.length;
  reserve(page, newLength);
  if (end < page.length) page.bytes.copyWithin(start + patch.length, end, page.length);
  for (let i = 0; i < patch.length; i++) page.bytes[start + i] = patch.bytes[i] ?? 0;
  page.length = newLength;
}

// These two objects are reused only to avoid allocations. They carry nothing from one edit to the next.
const reusedPatch = emptyBytes();
const reusedReader = new PageReader();

function emptyPatch(): Bytes {
  reusedPatch.length = 0;
  return reusedPatch;
}

function entryAt(page: Bytes, offset: number): PageReader | undefined {
  if (offset >= page.length) return undefined;
  reusedReader.read(page.bytes, offset);
  return reusedReader;
}
