/**
 * An immutable set of positive integers, stored as sorted, disjoint, inclusive ranges (spans). Replication uses it for
 * sets of transaction numbers, such as those that a replica is missing or requests from a peer.
 */
import { assert } from "./assert.ts";

export type Range = readonly [low: number, high: number];

export class Ranges {
  static readonly empty = new Ranges([]);
  readonly #spans: readonly Range[];

  private constructor(spans: readonly Range[]) {
    this.#spans = spans;
  }

  /** The integers `low` to `high`; empty if `high < low`. */
  static of(low: number, high: number): Ranges {
    assert(Number.isSafeInteger(low) && Number.isSafeInteger(high) && low >= 1, "ranges hold positive integers");
    return high < low ? Ranges.empty : new Ranges([[low, high]]);
  }

  /** Accepts spans in any order. They may overlap or touch. */
  static from(spans: Iterable<Range>): Ranges {
    const sorted = [...spans].filter(([low, high]) => high >= low).sort((a, b) => a[0] - b[0]);
    const out: [number, number][] = [];
    for (const [low, high] of sorted) {
      assert(Number.isSafeInteger(low) && Number.isSafeInteger(high) && low >= 1, "ranges hold positive integers");
      const last = out.at(-1);
      if (last !== undefined && low <= last[1] + 1) last[1] = Math.max(last[1], high);
      else out.push([low, high]);
    }
    return out.length === 0 ? Ranges.empty : new Ranges(out);
  }

  /** Parses the output of `toString`. Invalid text is treated as a bug, so check external input with `isText`. */
  static parse(text: string): Ranges {
    const spans = text === "" ? [] : text.split(",").map((span) => span.split("-").map(Number));
    return Ranges.from(spans.map(([low = Number.NaN, high = low]): Range => [low, high]));
  }

  /** Whether `text` is a list such as `1-4,7` of integers from 1 to `max`. The list may be empty. */
  static isText(text: string, max: number): boolean {
    if (text === "") return true;
    return text.split(",").every((span) => {
      const [, low, high = low] = /^(\d{1,16})(?:-(\d{1,16}))?$/.exec(span) ?? [];
      return Number(low) >= 1 && Number(low) <= Number(high) && Number(high) <= max;
    });
  }

  /** The number of integers in the set. */
  get size(): number {
    let size = 0;
    for (const [low, high] of this.#spans) size += high - low + 1;
    return size;
  }

  get isEmpty(): boolean {
    return this.#spans.length === 0;
  }

  /** Number of spans, which determines the cost of storing and sending the set. */
  get spanCount(): number {
    return this.#spans.length;
  }

  get spans(): readonly Range[] {
    return this.#spans;
  }

  has(value: number): boolean {
    return this.#spans.some(([low, high]) => low <= value && value <= high);
  }

  union(other: Ranges): Ranges {
    if (other.isEmpty) return this;
    if (this.isEmpty) return other;
    return Ranges.from([...this.#spans, ...other.#spans]);
  }

  /** Cuts the spans of `other` out of this set. For example, `1-10` without `3-4,8` is `1-2,5-7,9-10`. */
  subtract(other: Ranges): Ranges {
    if (other.isEmpty || this.isEmpty) return this;
    const out: Range[] = [];
    const cuts = other.#spans;
    // Both lists are sorted, so a cut that ends before one span cannot overlap any later span either.
    let firstRelevantCut = 0;
    for (const span of this.#spans) {
      // `low` to `high` is what remains of the span after the cuts so far.
      let low = span[0];
      const high = span[1];
      while (endsBefore(cuts[firstRelevantCut], low)) firstRelevantCut++;
      for (let i = firstRelevantCut; i < cuts.length; i++) {
        const [cutLow, cutHigh] = cuts[i] as Range;
        if (cutLow > high) break;
        if (cutLow > low) out.push([low, cutLow - 1]);
        low = cutHigh + 1;
      }
      if (low <= high) out.push([low, high]);
    }
    return out.length === 0 ? Ranges.empty : new Ranges(out);
  }

  intersect(other: Ranges): Ranges {
    return this.subtract(this.subtract(other));
  }

  /** The smallest `count` integers. */
  take(count: number): Ranges {
    const out: Range[] = [];
    let left = count;
    for (const [low, high] of this.#spans) {
      if (left <= 0) break;
      const end = Math.min(high, low + left - 1);
      out.push([low, end]);
      left -= end - low + 1;
    }
    return out.length === 0 ? Ranges.empty : new Ranges(out);
  }

  /** The first `count` spans, whatever their length. */
  takeSpans(count: number): Ranges {
    return this.#spans.length <= count ? this : new Ranges(this.#spans.slice(0, count));
  }

  equals(other: Ranges): boolean {
    return this === other || this.toString() === other.toString();
  }

  /** Formats the set like `1-4,7`. */
  toString(): string {
    return this.#spans.map(([low, high]) => (low === high ? `${low}` : `${low}-${high}`)).join(",");
  }
}

function endsBefore(span: Range | undefined, value: number): boolean {
  return span !== undefined && span[1] < value;
}
