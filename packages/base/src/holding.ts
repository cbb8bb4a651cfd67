/**
 * Defines holdings, Patina's version vectors, and their set operations. Members of a cluster compare
 * their holdings to find out which transactions they are missing.
 *
 * Each database that writes (an origin) numbers its transactions 1, 2, 3 and so on, and these numbers are called
 * versions. A member holds a version once it has applied it. For each origin, it holds all versions up to `head` except
 * those in the gaps. Holdings change only in the transaction that applies a version, so they always say correctly
 * whether a version was received.
 *
 * For example, a member that has applied versions 1-4 and 7 has the head 7, the gap 5-6, and the "gapless head" 4.
 */
import type { Hlc } from "./hlc.ts";
import type { OriginId } from "./ids.ts";
import { Ranges } from "./ranges.ts";

export interface Holding {
  /** The highest version held. */
  readonly head: number;
  /** Versions below `head` that are not held. */
  readonly gaps: Ranges;
}

export type Holdings = ReadonlyMap<OriginId, Holding>;

/** For code that looks up single origins, and never goes through all of them. */
export type HoldingLookup = Pick<Holdings, "get">;

/** One version number per origin, which stands for all versions up to and including that one. */
export type Heads = ReadonlyMap<OriginId, number>;

export const NO_HOLDING: Holding = { head: 0, gaps: Ranges.empty };

export function heldVersions(holding: Holding): Ranges {
  return Ranges.of(1, holding.head).subtract(holding.gaps);
}

export function holds(holding: Holding | undefined, version: number): boolean {
  return holding !== undefined && version <= holding.head && !holding.gaps.has(version);
}

/** Whether all versions up to this one are held. */
export function holdsUpTo(holding: Holding, version: number): boolean {
  return version <= holding.head && version <= gaplessHead(holding);
}

/** The highest version that is held together with all versions before it. */
export function gaplessHead({ head, gaps }: Holding = NO_HOLDING): number {
  const firstGap = gaps.spans[0];
  if (firstGap === undefined) return head;
  const firstMissing = firstGap[0];
  return firstMissing - 1;
}

/** The versions of `holding` that `other` lacks. */
export function versionsBeyond(holding: Holding, other: Holding = NO_HOLDING): Ranges {
  if (holding.gaps.isEmpty && other.gaps.isEmpty) return Ranges.of(other.head + 1, holding.head);
  return heldVersions(holding).subtract(heldVersions(other));
}

/** Adds `versions` to a holding. */
export function withVersions(holding: Holding, versions: Ranges): Holding {
  const lastSpan = versions.spans.at(-1);
  if (lastSpan === undefined) return holding;
  const head = Math.max(holding.head, lastSpan[1]);
  // A span is `[low, high]`. In the common case, the new versions continue a holding without gaps, so no gap arises.
  if (holding.gaps.isEmpty && lastSpan[0] <= holding.head + 1) return { head, gaps: holding.gaps };
  const aboveOldHead = Ranges.of(holding.head + 1, head);
  return { head, gaps: holding.gaps.union(aboveOldHead).subtract(versions) };
}

/** The `gaplessHead` of each origin. */
export function headsOf(holdings: Holdings): Heads {
  return new Map([...holdings].map(([origin, holding]) => [origin, gaplessHead(holding)]));
}

/** Combines two sets of heads by taking the greater version for each origin. */
export function greatestHeads(a: Heads, b: Heads): Heads {
  const greatest = new Map(a);
  for (const [origin, version] of b) if (version > (a.get(origin) ?? 0)) greatest.set(origin, version);
  return greatest;
}

/** Whether `heads` is at least as high as `wanted` for every origin. */
export function coversHeads(heads: Heads, wanted: Heads): boolean {
  for (const [origin, head] of wanted) if ((heads.get(origin) ?? 0) < head) return false;
  return true;
}

/** What a replica remembers about deleted rows after it has purged their tombstones (the records of deletion). */
export interface PurgeRecord {
  /** For each origin, the latest version whose tombstones were purged. */
  readonly heads: Heads;
  /** The latest timestamp of any purged tombstone. */
  readonly horizon: Hlc;
  /**
   * The versions that the replica held in full at the time of the purge. If the replica lacks a row that one of these
   * versions wrote, the row must have been deleted or overwritten.
   */
  readonly settled: Heads;
}
