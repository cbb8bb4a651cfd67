/**
 * Buffers the received changes of one writer (origin) until they can be applied in the order of their version numbers.
 * The buffer also holds ranges of empty versions. An empty version's rows have all been overwritten, so only its number
 * needs recording. Changes are applied in batches, called slices, and all origins' buffers take turns to fill a slice.
 *
 * For example, a buffer has the changes 5, 9 and 12, and the empty versions 6–8. A turn that starts at version 5 takes
 * change 5, the range 6–8 and change 9. Change 12 stays until versions 10 and 11 have arrived.
 */
import { type Change, changeBytes, type Hlc, type OriginId, type Range, Ranges } from "@patina/base";
import type { OriginRanges } from "./frame.ts";

export type Arrival =
  | { readonly kind: "change"; readonly change: Change }
  | { readonly kind: "empty"; readonly empty: OriginRanges };

/** What one origin contributed to a slice in its turn. */
export interface Turn {
  readonly arrivals: readonly Arrival[];
  readonly bytes: number;
  /** The origin's next change, if its timestamp is too far ahead to apply it now. */
  readonly early: Change | undefined;
  /** The version that follows the last arrival. */
  readonly next: number;
  /** Whether the buffer may have more versions that are ready for another turn or slice. */
  readonly more: boolean;
}

/** The space that is left in the current slice. */
export interface SliceRoom {
  readonly roomBytes: number;
  /** True while the slice has no change yet. Its first change is taken even if it exceeds `roomBytes`. */
  readonly isFirst: boolean;
}

/** Limits for one origin's turn. */
export interface TurnLimits extends SliceRoom {
  /** The turn ends once it has taken this many bytes. */
  readonly turnBytes: number;
}

export class ReorderBuffer {
  readonly origin: OriginId;
  /** The number of the latest slice at the time when this buffer was created. Its wait for a turn began then. */
  readonly createdInSlice: number;
  /** The number of the last slice that took something from this buffer. The longest wait gets the first turn. */
  servedInSlice: number | undefined;
  readonly #changes = new Map<number, Change>();
  /** The keys of `#changes`, as sorted spans of the form `[low, high]`. */
  #changeVersions = Ranges.empty;
  #empties = Ranges.empty;
  #bytes = 0;

  constructor(origin: OriginId, createdInSlice: number) {
    this.origin = origin;
    this.createdInSlice = createdInSlice;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get changeCount(): number {
    return this.#changes.size;
  }

  get emptySpans(): number {
    return this.#empties.spanCount;
  }

  get isEmpty(): boolean {
    return this.#changes.size === 0 && this.#empties.isEmpty;
  }

  /** All buffered versions: changes and empty versions. */
  get versions(): Ranges {
    return this.#changeVersions.union(this.#empties);
  }

  /** The highest version with a buffered change; 0 if there is none. */
  get lastChange(): number {
    return this.#changeVersions.spans.at(-1)?.[1] ?? 0;
  }

  dropLast(): void {
    const last = this.lastChange;
    this.#drop(last);
    if (last > 0) this.#changeVersions = this.#changeVersions.subtract(Ranges.of(last, last));
  }

  /** Whether the version is buffered as a change. Unlike `#isBuffered`, this ignores empty versions. */
  has(version: number): boolean {
    return this.#changes.has(version);
  }

  add(change: Change): void {
    this.#changes.set(change.version, change);
    this.#changeVersions = this.#changeVersions.union(Ranges.of(change.version, change.version));
    this.#bytes += changeBytes(change);
  }

  get empties(): Ranges {
    return this.#empties;
  }

  setEmpties(empties: Ranges): void {
    this.#empties = empties;
  }

  /** Drops all versions except these. */
  keep(versions: Ranges): void {
    for (const version of this.#changes.keys()) if (!versions.has(version)) this.#drop(version);
    this.#changeVersions = this.#changeVersions.intersect(versions);
    this.#empties = this.#empties.intersect(versions);
  }

  /** Drops all versions below `version`, because they have been applied. */
  forgetBelow(version: number): void {
    if (version <= 1) return;
    const below = Ranges.of(1, version - 1);
    for (const [low, high] of this.#changeVersions.spans) {
      if (low >= version) break;
      for (let old = low; old <= Math.min(high, version - 1); old++) this.#drop(old);
    }
    this.#changeVersions = this.#changeVersions.subtract(below);
    const firstEmpty = this.#empties.spans[0]?.[0];
    if (firstEmpty !== undefined && firstEmpty < version) this.#empties = this.#empties.subtract(below);
  }

  /**
   * Takes one turn: removes and returns consecutive versions, from `next` up to at most `gapEnd`. These two bounds are
   * the first range that the database lacks: 5 to 6 if it has 1–4 and 7–9, or 5 to Infinity if it has only 1–4.
   */
  take(next: number, gapEnd: number, { turnBytes, roomBytes, isFirst }: TurnLimits, latest: Hlc): Turn {
    const arrivals: Arrival[] = [];
    let version = next;
    let bytes = 0;
    let early: Change | undefined;
    let hitSizeLimit = false;
    while (version <= gapEnd) {
      const change = this.#changes.get(version);
      // `latest` is the latest acceptable timestamp (`hlc`). A change from further in the future has to wait.
      if (change !== undefined && change.hlc > latest) {
        early = change;
        break;
      }
      const sizeBytes = change === undefined ? 0 : changeBytes(change);
      const isFirstOfSlice = isFirst && bytes === 0;
      const overflowsSlice = bytes + sizeBytes > roomBytes && !isFirstOfSlice;
      hitSizeLimit = bytes >= turnBytes || overflowsSlice;
      if (hitSizeLimit) break;

      if (change !== undefined) {
        arrivals.push({ kind: "change", change });
        bytes += sizeBytes;
        version++;
        continue;
      }
      const emptySpan = this.#emptySpanAt(version);
      if (emptySpan === undefined) break; // The version has not arrived yet.
      const [, spanEnd] = emptySpan;
      const lastEmpty = Math.min(spanEnd, gapEnd);
      arrivals.push({ kind: "empty", empty: { origin: this.origin, versions: Ranges.of(version, lastEmpty) } });
      version = lastEmpty + 1;
    }
    this.forgetBelow(version);
    const wasCutShort = hitSizeLimit && this.#isBuffered(version);
    // If this turn has filled the gap, any remaining version may fit the database's next gap. Otherwise, another turn
    // helps only if a size limit ended this turn, rather than a missing version or a future timestamp.
    const more = version > gapEnd ? !this.isEmpty : wasCutShort;
    return { arrivals, bytes, early, next: version, more };
  }

  #isBuffered(version: number): boolean {
    return this.#changes.has(version) || this.#emptySpanAt(version) !== undefined;
  }

  #emptySpanAt(version: number): Range | undefined {
    return this.#empties.spans.find(([low, high]) => low <= version && version <= high);
  }

  #drop(version: number): void {
    const change = this.#changes.get(version);
    if (change === undefined) return;
    this.#changes.delete(version);
    this.#bytes -= changeBytes(change);
  }
}
