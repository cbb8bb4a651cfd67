/**
 * Lists the names of a `NameTable` in order. The table's entries are packed into pages, and each entry omits the prefix
 * that it shares with its predecessor: after `shop`, `shot` is stored as `t`.
 */
import { decodeName, encodeName } from "./name-bytes.js";
import { emptyBytes, PageReader } from "./page.js";
import type { PageList } from "./page-list.js";

/** A reusable cursor. `at` is the byte offset of the current entry, and `end` is the offset of the next entry. */
const entry = new PageReader();

/** Returns up to `count` names in sorted order, beginning with the first name that is not before `from`. */
export function listNames(pages: PageList, from: string, count: number): string[] {
  const names: string[] = [];

  // Find the first entry to list. If the table has `shop` and `shot`, and `from` is `shore`, that entry is `shot`.
  const nameBuffer = emptyBytes();
  encodeName(from, nameBuffer);
  const firstPageIndex = pages.indexFor(from);
  entry.seek(pages.at(firstPageIndex), nameBuffer);
  let { at: offset } = entry;

  // Decoding an entry takes the omitted prefix from the previous name, which is in the buffer. For the first entry, the
  // buffer holds `from` instead. `from` has the same prefix, because it sorts between the previous name and the entry:
  // any name between `shop` and `shot` begins with `sho`.
  for (let pageIndex = firstPageIndex; pageIndex < pages.length && names.length < count; pageIndex++) {
    const { bytes: pageBytes, length: pageEnd } = pages.at(pageIndex);
    for (; offset < pageEnd && names.length < count; offset = entry.end) {
      entry.read(pageBytes, offset);
      entry.completeName(pageBytes, nameBuffer); // `sho` from the buffer + `t` from the page
      names.push(decodeName(nameBuffer));
    }
    offset = 0; // Later pages are read from their start.
  }
  return names;
}
