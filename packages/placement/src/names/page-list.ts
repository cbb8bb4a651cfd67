/**
 * The pages of a `NameTable`, in the order of their names. A page holds about a hundred entries in a buffer (`bytes`),
 * of which only the first `length` bytes are in use. The list finds the page for a name, and keeps the pages small.
 */
import { must } from "@patina/base";
import { type Bytes, emptyBytes, reserve } from "./page.js";
import { splitPage } from "./page-split.js";

/** A larger page is split. Larger pages have less overhead, and take longer to search. */
const PAGE_BYTES_MAX = 4096;

export class PageList {
  /** Page `i` holds the names from `#firstNames[i]` up to, but not including, `#firstNames[i + 1]`. */
  readonly #firstNames = [""];
  readonly #pages = [emptyBytes()];
  /** Only the page that was edited last has room to grow. All others have their exact size. */
  #growablePage: Bytes | undefined;

  get length(): number {
    return this.#pages.length;
  }

  at(index: number): Bytes {
    return must(this.#pages[index], "a page");
  }

  /** Binary search for the last page whose first name is not after `name`. */
  indexFor(name: string): number {
    let [low, high] = [0, this.#firstNames.length - 1];
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if ((this.#firstNames[middle] ?? "") <= name) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /** Gives this page the buffer with spare room, and shrinks the previously edited page to its exact size. */
  makeGrowable(page: Bytes): void {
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
  rebalance(index: number): void {
    const { length } = this.at(index);
    if (length > PAGE_BYTES_MAX) this.#split(index);
    else if (length === 0 && index > 0) this.#removePage(index);
  }

  #split(index: number): void {
    const secondHalf = splitPage(this.at(index));
    if (secondHalf === undefined) return;
    this.#firstNames.splice(index + 1, 0, secondHalf.firstName);
    this.#pages.splice(index + 1, 0, secondHalf.page);
  }

  #removePage(index: number): void {
    this.#firstNames.splice(index, 1);
    this.#pages.splice(index, 1);
  }
}
