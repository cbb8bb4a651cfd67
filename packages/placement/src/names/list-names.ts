/**
 * Lists the names of a `NameTable` in order. The table's entries are packed into pages, and each entry omits the prefix
 * that it shares with its predecessor: after `shop`, `shot` is stored as `t`.
 */
import { decodeName, encodeName } from "./name-bytes.js";
import { emptyBytes, PageReader } from "./page.js";
import type { PageList } from "./page-list.js";

/** A reusable cursor. `at` is the byte offset of its entry, and `end` is the offset of the next one. */
const entry = new PageReader();

/** Up to `count` names in their order, beginning with `from` or the next one after it. */
export function listNames(pages: PageList, from: string, count: number): string[] {
  const names: string[] = [];

  // Find the first entry at or after `from`. For `shore`, that is `shot`.
  const nameBuffer = emptyBytes();
  encodeName(from, nameBuffer);
  const firstPageIndex = pages.indexFor(from);
  entry.seek(pages.at(firstPageIndex), nameBuffer);
  let { at: offset } = entry;

  // Each entry takes its omitted prefix from the name in the buffer, and then replaces that name. At first, the buffer
  // holds `shore` rather than the real predecessor, `shop`. That works, because every name between `shop` and `shot`
  // begins with `sho`.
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
