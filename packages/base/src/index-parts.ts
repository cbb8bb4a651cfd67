/**
 * Checksums for auditing the global index, the routers' table of which regions run each app. A region's index rows are
 * divided into parts by the hash of the app name, and each part has a checksum. The region's publisher compares its
 * checksums with a router's, and reads only the parts that differ.
 *
 * Checksums are kept for 2048 small parts, but can be compared in fewer, larger ones. With a `count` of 4, for example,
 * part 1 combines the small parts 1, 5, 9 and so on. A checksum is a sum of row hashes, so parts combine by addition.
 *
 * Publishers and routers must compute the same numbers even if they run different releases, so any change to the
 * calculation needs a new API route.
 */
import { hash32 } from "./hash.ts";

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
  /** The app's state in the region: `serving` or `standby`. */
  readonly class: string;
  /** A number that rises whenever an operator restores the region. */
  readonly generation: number;
}

export function isPartCount(count: number): boolean {
  if (!Number.isInteger(count)) return false;
  const isInRange = count >= 1 && count <= INDEX_PARTS_MAX;
  const isPowerOfTwo = (count & (count - 1)) === 0;
  return isInRange && isPowerOfTwo;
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
    const part = partOf(app);
    const chunkIndex = Math.floor(part / PARTS_PER_CHUNK);
    const indexInChunk = part % PARTS_PER_CHUNK;
    this.#chunks[chunkIndex] ??= zeros(PARTS_PER_CHUNK);
    const chunk = this.#chunks[chunkIndex];
    chunk[indexInChunk] = wrapped((chunk[indexInChunk] ?? 0) + sign * hashRow(app, row));
  }

  /** Combines the checksums of the smallest parts into those of `count` larger parts. */
  checksumsForParts(count: number): number[] {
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

/** A 48-bit hash, made of two hashes of the app's name. The row's generation and class enter through their seed. */
function hashRow(app: string, row: SummedRow): number {
  const servingBit = row.class === "serving" ? 1 : 0;
  const seed = Math.imul(row.generation * 2 + servingBit, SPREAD);
  const upper32Bits = hash32(app, seed);
  const lower16Bits = hash32(app, ~seed) >>> 16;
  return upper32Bits * 2 ** 16 + lower16Bits;
}

function zeros(length: number): number[] {
  return Array.from({ length }, () => 0);
}

function wrapped(sum: number): number {
  if (sum < 0) return sum + MODULUS;
  return sum >= MODULUS ? sum - MODULUS : sum;
}
