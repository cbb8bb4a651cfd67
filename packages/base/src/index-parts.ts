/**
 * Divides a region's rows of the index into parts by the hash of the app, and keeps a sum of each part. A border and a router compare
 * their sums, and only parts that differ are read. Both tiers must compute the same numbers, so a change here needs a new route.
 */
import { hash32 } from "./hash.js";

/** As JSON, so many sums take 32 kB. */
export const INDEX_PARTS_MAX = 2048;
const CHUNK = 64;
/** Sums stay exact in a double. */
const MODULUS = 2 ** 48;
/** Spreads small numbers over all bits of a seed, since its low bits would cancel out against a name's first character. */
const SPREAD = 0x9e3779b1;

/** Some of the `count` parts. A count is a power of two, so that each part is made of whole parts of `INDEX_PARTS_MAX`. */
export interface IndexParts {
  readonly count: number;
  readonly wanted: readonly number[];
}

/** A row's stamp is left out: borders with equal apps may have published them at different times. */
export interface SummedRow {
  readonly class: string;
  readonly generation: number;
}

export function isPartCount(count: number): boolean {
  return Number.isInteger(count) && count >= 1 && count <= INDEX_PARTS_MAX && (count & (count - 1)) === 0;
}

/** The app's part among `INDEX_PARTS_MAX`. */
export function partOf(app: string): number {
  return hash32(app) % INDEX_PARTS_MAX;
}

/** Returns a test for results of `partOf`. */
export function amongParts({ count, wanted }: IndexParts): (part: number) => boolean {
  const set = new Set(wanted);
  return (part) => set.has(part % count);
}

export class PartSums {
  /** The sums lie close together, which a load of millions of rows needs. A small region has few of the chunks. */
  readonly #chunks: (number[] | undefined)[] = [];

  /** With -1, takes a row out that was added before. */
  add(app: string, row: SummedRow, sign: 1 | -1): void {
    const seed = Math.imul(row.generation * 2 + (row.class === "serving" ? 1 : 0), SPREAD);
    const hash = hash32(app, seed) * 2 ** 16 + (hash32(app, ~seed) >>> 16);
    const part = partOf(app);
    const chunk = (this.#chunks[Math.floor(part / CHUNK)] ??= zeros(CHUNK));
    chunk[part % CHUNK] = wrapped((chunk[part % CHUNK] ?? 0) + sign * hash);
  }

  /** The sums of `count` parts. */
  folded(count: number): number[] {
    const sums = zeros(count);
    this.#chunks.forEach((chunk, number) => {
      chunk?.forEach((sum, at) => {
        const part = (number * CHUNK + at) % count;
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
  return sum < 0 ? sum + MODULUS : sum >= MODULUS ? sum - MODULUS : sum;
}
