/**
 * A compact sorted map from names to a few bytes each, in which a router can hold tens of millions of apps. The entries
 * are packed into pages outside the JavaScript heap (see `page.ts`), so the garbage collector sees one object per
 * hundred names. The table grows one page at a time, and never pauses to move everything. It compares whole names
 * rather than hashes, so it cannot mistake one name for another. A `Map` can hold only 16.7 million entries.
 */
import { must } from "@patina/base";
import { type Bytes, decodeName, emptyBytes, encodeName, PageReader, reserve } from "./page.ts";
import { EntryCursor, splitPage } from "./page-edits.ts";

/** All tables share one cursor, so that a search allocates nothing. Each operation begins by positioning it. */
const cursor = new EntryCursor();
const reader = new PageReader();

/** A larger page is split. Larger pages have less overhead, and take longer to search. */
const PAGE_BYTES_MAX = 4096;

export class NameTable {
  /** Page `i` holds the names from `#firstNames[i]` up to, but not including, `#firstNames[i + 1]`. */
  readonly #firstNames = [""];
  readonly #pages = [emptyBytes()];
  /** Only the page that was edited last has room to grow. All others have their exact size. */
  #growablePage: Bytes | undefined;
  #size = 0;
  /**
   * The greatest name in the table, if the last `set` wrote that name, and otherwise undefined. A still greater name
   * can be appended without a search, which speeds up loading sorted names.
   */
  #greatestName: string | undefined;

  get size(): number {
    return this.#size;
  }

  /** Returns the name's value as a view into its page. The view is valid only until the table changes. */
  get(name: string): Uint8Array | undefined {
    const page = this.#pageAt(this.#indexFor(name));
    cursor.seek(page, name);
    return cursor.viewValue(page);
  }

  /** Sets the name's value, or removes the name if `value` is undefined. Returns the previous value. */
  set(name: string, value: Bytes | undefined): Uint8Array | undefined {
    const pageIndex = this.#moveCursorTo(name);
    const page = this.#pageAt(pageIndex);
    const isLastInTable = pageIndex === this.#pages.length - 1 && cursor.isLast(page);
    this.#greatestName = isLastInTable && value !== undefined ? name : undefined;

    const before = cursor.copyValue(page);
    if (isSame(before, value)) return before;

    // A value of the same length is overwritten in place, and needs no spare room.
    if (before?.length !== value?.length) this.#makeGrowable(page);
    if (value === undefined) {
      cursor.remove(page);
      this.#size--;
    } else {
      cursor.write(page, value);
      if (before === undefined) this.#size++;
    }
    this.#rebalance(pageIndex);
    return before;
  }

  /** Returns up to `count` names in sorted order, beginning with the first name that is not before `from`. */
  names(from: string, count: number): string[] {
    const names: string[] = [];

    // Find the first entry to list. If the table has `shop` and `shot`, and `from` is `shore`, that entry is `shot`.
    const nameBuffer = emptyBytes();
    encodeName(from, nameBuffer);
    const firstPageIndex = this.#indexFor(from);
    reader.seek(this.#pageAt(firstPageIndex), nameBuffer);
    let offset = reader.at;

    // Decoding an entry takes the omitted prefix from the previous name, which is in the buffer. For the first entry,
    // the buffer holds `from` instead. `from` has the same prefix, because it sorts between the previous name and the
    // entry: any name between `shop` and `shot` begins with `sho`.
    for (let pageIndex = firstPageIndex; pageIndex < this.#pages.length && names.length < count; pageIndex++) {
      const { bytes, length } = this.#pageAt(pageIndex);
      for (; offset < length && names.length < count; offset = reader.end) {
        reader.read(bytes, offset);
        reader.completeName(bytes, nameBuffer); // `sho` from the buffer + `t` from the page
        names.push(decodeName(nameBuffer));
      }
      offset = 0; // Later pages are read from their start.
    }
    return names;
  }

  /** Moves the cursor to where the name is or belongs, and returns the index of that page. */
  #moveCursorTo(name: string): number {
    if (this.#greatestName !== undefined && name > this.#greatestName) {
      const lastIndex = this.#pages.length - 1;
      cursor.seekPastEnd(this.#pageAt(lastIndex), name, this.#greatestName);
      return lastIndex;
    }
    const index = this.#indexFor(name);
    cursor.seek(this.#pageAt(index), name);
    return index;
  }

  /** Binary search for the last page whose first name is not after `name`. */
  #indexFor(name: string): number {
    let [low, high] = [0, this.#firstNames.length - 1];
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if ((this.#firstNames[middle] ?? "") <= name) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /** Gives this page the buffer with spare room, and shrinks the previously edited page to its exact size. */
  #makeGrowable(page: Bytes): void {
    const previousPage = this.#growablePage;
    this.#growablePage = page;
    if (previousPage === page || previousPage === undefined) return;
    // Take the large buffer from the previous page, which keeps an exact copy. Then copy this page into that buffer.
    const roomy = { bytes: previousPage.bytes, length: 0 };
    previousPage.bytes = previousPage.bytes.slice(0, previousPage.length);
    reserve(roomy, page.length);
    roomy.bytes.set(page.bytes.subarray(0, page.length));
    page.bytes = roomy.bytes;
  }

  /** Call this after editing a page. It splits a page that is too large, and removes an empty one except the first. */
  #rebalance(index: number): void {
    const { length } = this.#pageAt(index);
    if (length > PAGE_BYTES_MAX) this.#split(index);
    else if (length === 0 && index > 0) this.#removePage(index);
  }

  #split(index: number): void {
    const secondHalf = splitPage(this.#pageAt(index));
    if (secondHalf === undefined) return;
    this.#firstNames.splice(index + 1, 0, secondHalf.firstName);
    this.#pages.splice(index + 1, 0, secondHalf.page);
  }

  #removePage(index: number): void {
    this.#firstNames.splice(index, 1);
    this.#pages.splice(index, 1);
  }

  #pageAt(index: number): Bytes {
    return must(this.#pages[index], "a page");
  }
}

/** Whether both values are equal, or both are undefined. Only the first `value.length` bytes of `value` are in use. */
function isSame(before: Uint8Array | undefined, value: Bytes | undefined): boolean {
  if (before === undefined || value === undefined) return before === value;
  return before.length === value.length && before.every((byte, at) => byte === value.bytes[at]);
}
