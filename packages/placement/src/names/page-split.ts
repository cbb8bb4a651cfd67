/**
 * Splits a full page of a `NameTable` in two. A page is a run of sorted entries, each of which omits the prefix that
 * its name shares with the previous name. The entry that starts the new page must therefore get its whole name back.
 */
import { reencodeStart } from "./entry-encoding.js";
import { decodeName } from "./name-bytes.js";
import { type Bytes, emptyBytes, PageReader } from "./page.js";

// These are reused only to avoid allocations.
const reusedReader = new PageReader();
const reusedName = emptyBytes();
const reusedStart = emptyBytes();

/** Shortens the page to its first half, and returns the second half. A page with a single entry is not split. */
export function splitPage(page: Bytes): { page: Bytes; firstName: string } | undefined {
  const entry = reusedReader;
  const name = reusedName;
  for (let at = 0; at < page.length; at = entry.end) {
    entry.read(page.bytes, at);
    entry.completeName(page.bytes, name); // Turns the previous entry's whole name into this entry's.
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
  const newStart = reusedStart;
  newStart.length = 0;
  // Encode the start of the entry with 0 shared bytes. Everything after that is copied as it is.
  const unchangedFrom = reencodeStart(newStart, entry, 0, wholeName);
  const bytes = new Uint8Array(newStart.length + page.length - unchangedFrom);
  bytes.set(newStart.bytes.subarray(0, newStart.length));
  bytes.set(page.bytes.subarray(unchangedFrom, page.length), newStart.length);
  return { bytes, length: bytes.length };
}
