/**
 * Lists the names of a `NameTable` in order. The table's entries are packed into pages, and each entry omits the prefix
 * that it shares with its predecessor: after `shop`, `shot` is stored as `t`.
 */
import { decodeName, encodeName } from "./name-bytes.js";
import { emptyBytes, PageReader } from "./page.js";
import type { PageList } from "./page-list.js";

/** Points at one entry of a page, between the byte offsets `at` and `end`. Every call positions it afresh. */
const entry = new PageReader();

/** Up to `count` names in their order, beginning with `from` or the next one after it. */
export function listNames(pages: PageList, from: string, count: number): string[] {
  const names: string[] = [];
  // This buffer holds the previous name, which supplies the next entry's omitted prefix. For the first entry, `from`
  // does that job: if it sorts between `shop` and `shot`, it must begin with `sho` too.
  const nameBuffer = emptyBytes();
  encodeName(from, nameBuffer);
  const firstPageIndex = pages.indexFor(from);
  entry.seek(pages.at(firstPageIndex), nameBuffer); // Finds the first entry at or after `from`.
  let { at: offset } = entry;
  for (let pageIndex = firstPageIndex; pageIndex < pages.length && names.length < count; pageIndex++) {
    const { bytes: pageBytes, length: pageEnd } = pages.at(pageIndex);
    for (; offset < pageEnd && names.length < count; offset = entry.end) {
      entry.read(pageBytes, offset);
      entry.completeName(pageBytes, nameBuffer); // Turns `shop` in the buffer into `shot`.
      names.push(decodeName(nameBuffer));
    }
    offset = 0; // Later pages are read from their start.
  }
  return names;
}
