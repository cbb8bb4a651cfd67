/**
 * A replica that has missed old deletions finds them by reading all rows of a peer (a full merge), and removing those
 * that the peer no longer has. This compact set remembers the rows that the peer has sent.
 *
 * Rows are stored as sorted 53-bit hashes, which takes 8 MB for a million rows. A hash collision can make the merge
 * keep a deleted row, but never remove a live one. With a million rows, this affects one deleted row in nine billion.
 */
import { hash32, type OriginId } from "@patina/base";

const FIRST_SIZE = 1024;

export class ReceivedRows {
  #hashes = new Float64Array(FIRST_SIZE);
  #count = 0;
  #isSorted = true;
  /** Caches the hashes of table names and origin ids, of which there are few. */
  readonly #names = new Map<string, number>();

  add(table: string, key: Uint8Array, origin: OriginId, version: number): void {
    if (this.#count === this.#hashes.length) {
      const grown = new Float64Array(this.#count * 2);
      grown.set(this.#hashes);
      this.#hashes = grown;
    }
    this.#hashes[this.#count++] = this.#hash(table, key, origin, version);
    this.#isSorted = false;
  }

  has(table: string, key: Uint8Array, origin: OriginId, version: number): boolean {
    if (!this.#isSorted) this.#hashes.subarray(0, this.#count).sort();
    this.#isSorted = true;
    const hash = this.#hash(table, key, origin, version);
    // Binary search for the first entry that is not below `hash`.
    let low = 0;
    let high = this.#count;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#hashes[middle] as number) < hash) low = middle + 1;
      else high = middle;
    }
    return low < this.#count && this.#hashes[low] === hash;
  }

  /**
   * Computes two 32-bit hashes, and joins 21 bits of one with all of the other, so that a float holds the result
   * exactly.
   */
  #hash(table: string, key: Uint8Array, origin: OriginId, version: number): number {
    let a = mix(this.#hashOf(table), version, 0x85ebca6b);
    let b = mix(this.#hashOf(origin), a, 0xc2b2ae35);
    for (let i = 0; i < key.length; i++) {
      a = mix(a, key[i] as number, 0x85ebca6b);
      b = mix(b, key[i] as number, 0xc2b2ae35);
    }
    return (mix(a, b, 0x9e3779b1) >>> 11) * 2 ** 32 + (b >>> 0);
  }

  #hashOf(name: string): number {
    let hash = this.#names.get(name);
    if (hash === undefined) this.#names.set(name, (hash = hash32(name)));
    return hash;
  }
}

function mix(hash: number, value: number, prime: number): number {
  const product = Math.imul(hash ^ value, prime);
  return product ^ (product >>> 15);
}
