/**
 * A compact sorted map from names to a few bytes each, in which a router can hold tens of millions of apps. The entries
 * are packed into pages outside the JavaScript heap (see `page.ts`), so the garbage collector sees one object per
 * hundred names. The table grows one page at a time, and never pauses to move everything. It compares whole names
 * rather than hashes, so it cannot mistake one name for another.
 *
 * An entry omits the prefix that it shares with its predecessor: after `shop`, `shot` is stored as `t`.
 */
import { must } from "@patina/base";
import { decodeName, encodeName } from "./name-bytes.js";
import { type Bytes, emptyBytes, PageReader, reserve } from "./page.js";
import { edit, split } from "./page-edits.js";

/** A larger page is split. Larger pages have less overhead, and take longer to search. */
const PAGE_BYTES_MAX = 4096;

// Scratch space that all tables share, so that a search allocates nothing.
const encodedName = emptyBytes();
const encodedGreatestName = emptyBytes();
/** Points at one entry of a page. The entry spans the offsets from `at` to `end`, and its value starts at `valueAt`. */
const cursor = new PageReader();

export class NameTable {
  /** Page `i` holds the names from `#firstNames[i]` up to, but not including, `#firstNames[i + 1]`. */
  readonly #firstNames = [""];
  /** Each page is a `Bytes`: a buffer (`bytes`), of which only the first `length` bytes are in use. */
  readonly #pages = [emptyBytes()];
  /** Only the page that was edited last has room to grow. All others have their exact size. */
  #growablePage: Bytes | undefined;
  #size = 0;
  /**
   * The greatest name in the table, known while names are only being appended. Loading sorted names then needs no
   * search.
   */
  #greatestName: string | undefined;

  get size(): number {
    return this.#size;
  }

  /** The result is valid until the table changes. */
  get(name: string): Uint8Array | undefined {
    const page = this.#page(this.#findPageIndex(name));
    encodeName(name, encodedName);
    return cursor.seek(page, encodedName) ? page.bytes.subarray(cursor.valueAt, cursor.end) : undefined;
  }

  /** Sets the name's value, or removes the name if `value` is undefined. Returns the previous value. */
  set(name: string, value: Bytes | undefined): Uint8Array | undefined {
    const greatestName = this.#greatestName;
    const isAppend = greatestName !== undefined && name > greatestName;
    const index = isAppend ? this.#pages.length - 1 : this.#findPageIndex(name);
    const page = this.#page(index);

    encodeName(name, encodedName);
    const isFound = isAppend ? seekPastEnd(page, greatestName, encodedName) : cursor.seek(page, encodedName);
    // The cursor is now at the name's entry, or at the place where it would be inserted.

    const isLast = index === this.#pages.length - 1 && isCursorAtLastName(page, isFound);
    this.#greatestName = isLast && value !== undefined ? name : undefined;

    const before = isFound ? page.bytes.slice(cursor.valueAt, cursor.end) : undefined;
    if (isSame(before, value)) return before;
    // A value of the same length is overwritten in place, and needs no spare room.
    if (before?.length !== value?.length) this.#makeGrowable(page);
    edit(page, cursor, isFound, encodedName, value); // Inserts, replaces or removes the entry at the cursor.
    if (value === undefined) this.#size--;
    else if (!isFound) this.#size++;
    if (page.length > PAGE_BYTES_MAX) this.#split(index);
    else if (page.length === 0 && index > 0) this.#removePage(index);
    return before;
  }

  /** Up to `count` names in their order, beginning with `from` or the next one after it. */
  names(from: string, count: number): string[] {
    const names: string[] = [];
    const name = emptyBytes();
    encodeName(from, name);
    const first = this.#findPageIndex(from);
    // `completeName` takes each entry's omitted prefix from `name`, which holds the previous name. At first it holds
    // `from`, which works too: anything between `shop` and `shot`, such as `shore`, also begins with `sho`.
    cursor.seek(this.#page(first), name);
    let { at } = cursor;
    for (let index = first; index < this.#pages.length && names.length < count; index++) {
      const { bytes, length } = this.#page(index);
      for (; at < length && names.length < count; at = cursor.end) {
        cursor.read(bytes, at);
        cursor.completeName(bytes, name);
        names.push(decodeName(name));
      }
      at = 0;
    }
    return names;
  }

  #page(index: number): Bytes {
    return must(this.#pages[index], "a page");
  }

  /** Binary search for the last page whose first name is not after `name`. */
  #findPageIndex(name: string): number {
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

  #removePage(index: number): void {
    this.#firstNames.splice(index, 1);
    this.#pages.splice(index, 1);
  }

  #split(index: number): void {
    // `split` also writes the new page's first name to `encodedName`.
    const second = split(this.#page(index), encodedName);
    if (second === undefined) return;
    this.#firstNames.splice(index + 1, 0, decodeName(encodedName));
    this.#pages.splice(index + 1, 0, second);
  }
}

/** Does what `cursor.seek` does, without a search, for a name after the page's last. Such a name is never found. */
function seekPastEnd(page: Bytes, lastName: string, soughtName: Bytes): false {
  encodeName(lastName, encodedGreatestName);
  return cursor.toEnd(page, encodedGreatestName, soughtName);
}

/** Whether the sought name is the page's last entry, or would be inserted after that entry. */
function isCursorAtLastName(page: Bytes, isFound: boolean): boolean {
  return cursor.end === page.length && (isFound || cursor.at === page.length);
}

function isSame(before: Uint8Array | undefined, value: Bytes | undefined): boolean {
  if (before === undefined || value === undefined) return before === value;
  return before.length === value.length && before.every((byte, at) => byte === value.bytes[at]);
}
