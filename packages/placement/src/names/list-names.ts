/**
 * Lists the names of a `NameTable` in order. The table's entries are packed into pages, and each entry omits the prefix
 * that it shares with its predecessor: after `shop`, `shot` is stored as `t`.
 */
import { decodeName, encodeName } from "./name-bytes.js";
import { emptyBytes, PageReader } from "./page.js";
import type { PageList } from "./page-list.js";

/** Points at one entry of a page, which spans the offsets from `at` to `end`. */
const cursor = new PageReader();

/** Up to `count` names in their order, beginning with `from` or the next one after it. */
export function listNames(pages: PageList, from: string, count: number): string[] {
  const names: string[] = [];
  const name = emptyBytes();
  encodeName(from, name);
  const first = pages.indexFor(from);
  // `completeName` takes each entry's omitted prefix from `name`, which holds the previous name. At first it holds
  // `from`, which works too: anything between `shop` and `shot`, such as `shore`, also begins with `sho`.
  cursor.seek(pages.at(first), name);
  let { at } = cursor;
  for (let index = first; index < pages.length && names.length < count; index++) {
    const { bytes, length } = pages.at(index);
    for (; at < length && names.length < count; at = cursor.end) {
      cursor.read(bytes, at);
      cursor.completeName(bytes, name);
      names.push(decodeName(name));
    }
    at = 0;
  }
  return names;
}
