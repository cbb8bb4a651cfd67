/**
 * Changes and splits the pages of a `NameTable`. Each edit encodes its new bytes into a patch, and then splices the
 * patch into the page. An entry is encoded relative to its predecessor, so inserting or removing an entry also changes
 * the start of the next entry.
 */
import { append, appendLength, type Bytes, decodeName, emptyBytes, encodeName, PageReader, reserve } from "./page.ts";

// These objects are reused only to avoid allocations. They carry nothing from one edit to the next.
const reusedPatch = emptyBytes();
const reusedReader = new PageReader();
const reusedName = emptyBytes();

/** Finds a name in one page, and then reads or changes its value. It reuses its buffers to avoid allocations. */
export class EntryCursor {
  readonly #position = new PageReader();
  readonly #soughtName = emptyBytes();
  readonly #lastName = emptyBytes();
  #isFound = false;

  /** Moves to the name's entry, or to the place where it would be inserted. */
  seek(page: Bytes, name: string): void {
    encodeName(name, this.#soughtName);
    this.#isFound = this.#position.seek(page, this.#soughtName);
  }

  /** Does the same without a search, for a name that comes after the page's last name. */
  seekPastEnd(page: Bytes, name: string, lastName: string): void {
    encodeName(name, this.#soughtName);
    encodeName(lastName, this.#lastName);
    this.#position.toEnd(page, this.#lastName, this.#soughtName);
    this.#isFound = false;
  }

  // The remaining methods must be given the page that was just searched.

  /** Whether no name in the page comes after the sought name. */
  isLast(page: Bytes): boolean {
    const nextEntryAt = this.#isFound ? this.#position.end : this.#position.at;
    return nextEntryAt === page.length;
  }

  /** The result is valid until the page changes. */
  viewValue(page: Bytes): Uint8Array | undefined {
    return this.#isFound ? page.bytes.subarray(this.#position.valueAt, this.#position.end) : undefined;
  }

  copyValue(page: Bytes): Uint8Array | undefined {
    return this.#isFound ? page.bytes.slice(this.#position.valueAt, this.#position.end) : undefined;
  }

  write(page: Bytes, value: Bytes): void {
    if (this.#isFound) replaceEntry(page, this.#position, this.#soughtName, value);
    else insertEntry(page, this.#position, this.#soughtName, value);
  }

  remove(page: Bytes): void {
    if (this.#isFound) removeEntry(page, this.#position, this.#soughtName);
  }
}

function replaceEntry(page: Bytes, { at, end, sharedBefore }: PageReader, name: Bytes, value: Bytes): void {
  const patch = emptyPatch();
  encodeEntry(patch, sharedBefore, name, value);
  splice(page, at, end, patch);
}

function insertEntry(page: Bytes, { at, sharedBefore, sharedAfter }: PageReader, name: Bytes, value: Bytes): void {
  const patch = emptyPatch();
  encodeEntry(patch, sharedBefore, name, value);
  const next = entryAt(page, at);
  if (next === undefined) return splice(page, at, at, patch);
  // The next entry may share more with the new name than with its old predecessor: after inserting `shop`, `shot`
  // shrinks to `t`. Add the next entry's new start to the patch, and leave the rest of that entry in the page.
  const unchangedFrom = reencodeStart(patch, next, sharedAfter, name);
  splice(page, at, unchangedFrom, patch);
}

function removeEntry(page: Bytes, { at, end, sharedBefore }: PageReader, name: Bytes): void {
  const patch = emptyPatch();
  const next = entryAt(page, end);
  if (next === undefined) return splice(page, at, end, patch);
  // The previous and the next name become neighbours, and share only the prefix that both shared with the removed name.
  // Removing `shop` between `shed` (2 bytes shared) and `shot` (3) leaves 2, so `shot` grows from `t` to `ot`.
  const sharedByNeighbours = Math.min(sharedBefore, next.shared);
  const unchangedFrom = reencodeStart(patch, next, sharedByNeighbours, name);
  splice(page, at, unchangedFrom, patch);
}

/** Shortens the page to its first half, and returns the second half. A page with a single entry is not split. */
export function splitPage(page: Bytes): { page: Bytes; firstName: string } | undefined {
  const entry = reusedReader;
  const name = reusedName;
  for (let at = 0; at < page.length; at = entry.end) {
    entry.read(page.bytes, at);
    entry.completeName(page.bytes, name);
    // Split before the first entry of the second half, or else before the last entry.
    const isSplitPoint = at >= page.length / 2 || entry.end >= page.length;
    if (at === 0 || !isSplitPoint) continue;
    const secondHalf = copyFrom(page, entry, name);
    page.length = at;
    return { page: secondHalf, firstName: decodeName(name) };
  }
  return undefined;
}

/** Copies this entry and all later ones to a new page. */
function copyFrom(page: Bytes, entry: PageReader, wholeName: Bytes): Bytes {
  const newStart = emptyPatch();
  // The first entry of a page has no predecessor, so it needs its whole name back.
  const unchangedFrom = reencodeStart(newStart, entry, 0, wholeName);
  const bytes = new Uint8Array(newStart.length + page.length - unchangedFrom);
  bytes.set(newStart.bytes.subarray(0, newStart.length));
  bytes.set(page.bytes.subarray(unchangedFrom, page.length), newStart.length);
  return { bytes, length: bytes.length };
}

/** Appends a whole entry to `out`, without the first `shared` bytes of its name. */
function encodeEntry(out: Bytes, shared: number, name: Bytes, value: Bytes): void {
  appendLengths(out, shared, name.length - shared, value.length);
  append(out, name.bytes, shared, name.length);
  append(out, value.bytes, 0, value.length);
}

/**
 * An insertion or a removal gives the next entry a new predecessor, with which it shares `newShared` bytes. This
 * appends that entry's new start to `out`, and returns the offset in the page from which its old bytes can be kept.
 * `prefixSource` is any name that begins with the prefix that the entry has omitted so far.
 */
function reencodeStart(out: Bytes, entry: PageReader, newShared: number, prefixSource: Bytes): number {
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

/** Replaces the page's bytes from `start` up to `end` with the patch. */
function splice(page: Bytes, start: number, end: number, patch: Bytes): void {
  const newLength = page.length - (end - start) + patch.length;
  reserve(page, newLength);
  if (end < page.length) page.bytes.copyWithin(start + patch.length, end, page.length);
  for (let i = 0; i < patch.length; i++) page.bytes[start + i] = patch.bytes[i] ?? 0;
  page.length = newLength;
}

function emptyPatch(): Bytes {
  reusedPatch.length = 0;
  return reusedPatch;
}

function entryAt(page: Bytes, offset: number): PageReader | undefined {
  if (offset >= page.length) return undefined;
  reusedReader.read(page.bytes, offset);
  return reusedReader;
}
