/**
 * Checksums for auditing the global index, the routers' table of which regions run each app. A region's index rows are
 * divided into parts by the hash of the app name, and each part has a checksum. The region's publisher compares its
 * checksums with a router's, and reads only the parts that differ.
 *
 * Publishers and routers must compute the same numbers even if they run different releases, so any change to the
 * calculation needs a new API route.
 */
import { hash32 } from "./hash.js";

/** The maximum number of parts. Their checksums take 32 kB as JSON. */
export const INDEX_PARTS_MAX = 2048;
const PARTS_PER_CHUNK = 64;
/** Checksums wrap around at 48 bits, so that they stay exact in a JavaScript number. */
const MODULUS = 2 ** 48;
/**
 * A multiplier that spreads a small number over all bits of a hash seed. Otherwise, a difference in the seed's low bits
 * could cancel out a difference in the name's first character.
 */
const SPREAD = 0x9e3779b1;

/**
 * A selection of parts, when the rows are divided into `count` parts. `count` is a power of two, so each part combines
 * a whole number of the `INDEX_PARTS_MAX` smallest parts.
 */
export interface IndexParts {
  readonly count: number;
  readonly wanted: readonly number[];
}

/**
 * The fields of an index row that the checksum covers. The timestamp is left out, because two publishers may have
 * published the same apps at different times.
 */
export interface SummedRow {
  readonly class: string;
  readonly generation: number;
}

export function isPartCount(count: number): boolean {
  return Number.isInteger(count) && count >= 1 && count <= INDEX_PARTS_MAX && (count & (count - 1)) === 0;
}

/** The number of the app's part, when the rows are divided into `INDEX_PARTS_MAX` parts. */
export function partOf(app: string): number {
  return hash32(app) % INDEX_PARTS_MAX;
}

/** Returns a predicate that says whether a result of `partOf` belongs to one of the wanted parts. */
export function amongParts({ count, wanted }: IndexParts): (part: number) => boolean {
  const set = new Set(wanted);
  return (part) => set.has(part % count);
}

export class PartSums {
  /**
   * The checksums, in dense arrays so that loading millions of rows stays fast. Chunks are allocated on first use, so a
   * small region needs only a few.
   */
  readonly #chunks: (number[] | undefined)[] = [];

  /** Adds a row to its part's checksum. With a `sign` of -1, removes a row that was added earlier. */
  add(app: string, row: SummedRow, sign: 1 | -1): void {
    // The row's generation and class enter through the seed. Two 32-bit hashes of the name then make one of 48 bits.
    const seed = Math.imul(row.generation * 2 + (row.class === "serving" ? 1 : 0), SPREAD);
    const hash = hash32(app, seed) * 2 ** 16 + (hash32(app, ~seed) >>> 16);
    const part = partOf(app);
    const chunk = (this.#chunks[Math.floor(part / PARTS_PER_CHUNK)] ??= zeros(PARTS_PER_CHUNK));
    chunk[part % PARTS_PER_CHUNK] = wrapped((chunk[part % PARTS_PER_CHUNK] ?? 0) + sign * hash);
  }

  /** Combines the checksums of the smallest parts into those of `count` larger parts. */
  folded(count: number): number[] {
    const sums = zeros(count);
    this.#chunks.forEach((chunk, chunkIndex) => {
      chunk?.forEach((sum, at) => {
        const part = (chunkIndex * PARTS_PER_CHUNK + at) % count;
        sums[part] = wrapped((sums[part] ?? 0) + sum);
      });
    });
    return sums;
  }
}

function zeros(length: number): number[] {
  return Array.from({ length }, () => 0);
}

function wrapped(sum: number): number {
  if (sum < 0) return sum + MODULUS;
  return sum >= MODULUS ? sum - MODULUS : sum;
}
