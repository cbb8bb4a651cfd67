/**
 * A router holds millions of app names in a compact sorted map, which packs its entries into byte buffers called pages.
 * This cursor finds a name in one page, and then reads or changes its value. It reuses its own buffers, so that a
 * search allocates nothing.
 */
import { encodeName } from "./name-bytes.js";
import { type Bytes, emptyBytes, PageReader } from "./page.js";
import { insertEntry, removeEntry, replaceEntry } from "./page-edits.js";

export class EntryCursor {
  /** The entry spans the offsets from `at` to `end`, and its value starts at `valueAt`. */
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
