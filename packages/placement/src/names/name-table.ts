/**
 * A compact sorted map from names to a few bytes each, in which a router can hold tens of millions of apps. The entries
 * are packed into pages outside the JavaScript heap (see `page.ts`), so the garbage collector sees one object per
 * hundred names. The table grows one page at a time, and never pauses to move everything. It compares whole names
 * rather than hashes, so it cannot mistake one name for another.
 */
import { EntryCursor } from "./entry-cursor.js";
import { listNames } from "./list-names.js";
import type { Bytes } from "./page.js";
import { PageList } from "./page-list.js";

/** All tables share one cursor, so that a search allocates nothing. Each operation begins by positioning it. */
const cursor = new EntryCursor();

export class NameTable {
  readonly #pages = new PageList();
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
    const page = this.#pages.at(this.#pages.indexFor(name));
    cursor.seek(page, name);
    return cursor.viewValue(page);
  }

  /** Sets the name's value, or removes the name if `value` is undefined. Returns the previous value. */
  set(name: string, value: Bytes | undefined): Uint8Array | undefined {
    const pageIndex = this.#moveCursorTo(name);
    const page = this.#pages.at(pageIndex);
    const isLastInTable = pageIndex === this.#pages.length - 1 && cursor.isLast(page);
    this.#greatestName = isLastInTable && value !== undefined ? name : undefined;

    const before = cursor.copyValue(page);
    if (isSame(before, value)) return before;

    // A value of the same length is overwritten in place, and needs no spare room.
    if (before?.length !== value?.length) this.#pages.makeGrowable(page);
    if (value === undefined) {
      cursor.remove(page);
      this.#size--;
    } else {
      cursor.write(page, value);
      if (before === undefined) this.#size++;
    }
    this.#pages.rebalance(pageIndex);
    return before;
  }

  /** Moves the cursor to where the name is or belongs, and returns the index of that page. */
  #moveCursorTo(name: string): number {
    if (this.#greatestName !== undefined && name > this.#greatestName) {
      const lastIndex = this.#pages.length - 1;
      cursor.seekPastEnd(this.#pages.at(lastIndex), name, this.#greatestName);
      return lastIndex;
    }
    const index = this.#pages.indexFor(name);
    cursor.seek(this.#pages.at(index), name);
    return index;
  }

  /** Returns up to `count` names in sorted order, beginning with the first name that is not before `from`. */
  names(from: string, count: number): string[] {
    return listNames(this.#pages, from, count);
  }
}

/** Whether both values are equal, or both are undefined. Only the first `value.length` bytes of `value` are in use. */
function isSame(before: Uint8Array | undefined, value: Bytes | undefined): boolean {
  if (before === undefined || value === undefined) return before === value;
  return before.length === value.length && before.every((byte, at) => byte === value.bytes[at]);
}
