/**
 * Defines holdings, Patina's version vectors, with their set operations, hash and binary encoding. Members compare
 * their holdings to find out which transactions they are missing.
 *
 * Each database that writes (an origin) numbers its transactions 1, 2, 3 and so on, and these numbers are called
 * versions. A member holds a version once it has applied it. For each origin, it holds all versions up to `head` except
 * those in the gaps. Holdings change only in the transaction that applies a version, so they always say correctly
 * whether a version was received.
 */
import { type ByteReader, type ByteWriter, MalformedError } from "./bytes.js";
import { VERSION_MAX } from "./change.js";
import { hash32 } from "./hash.js";
import type { Hlc } from "./hlc.js";
import { type OriginId, ORIGIN_ID_LENGTH } from "./ids.js";
import { type Range, Ranges } from "./ranges.js";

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
export function holdsUpTo({ head, gaps }: Holding, version: number): boolean {
  const firstMissing = gaps.spans[0]?.[0] ?? Infinity;
  return version <= head && firstMissing > version;
}

/** The highest version that is held together with all versions before it. */
export function gaplessHead({ head, gaps }: Holding = NO_HOLDING): number {
  const firstMissing = gaps.spans[0]?.[0] ?? head + 1;
  return firstMissing - 1;
}

/** The versions of `holding` that `other` lacks. */
export function versionsBeyond(holding: Holding, other: Holding = NO_HOLDING): Ranges {
  if (holding.gaps.isEmpty && other.gaps.isEmpty) return Ranges.of(other.head + 1, holding.head);
  return heldVersions(holding).subtract(heldVersions(other));
}

/** The `gaplessHead` of each origin. */
export function headsOf(holdings: Holdings): Heads {
  return new Map([...holdings].map(([origin, holding]) => [origin, gaplessHead(holding)]));
}

/** Combines two sets of heads by taking the greater version for each origin. */
export function greatestHeads(a: Heads, b: Heads): Heads {
  return new Map([...a, ...[...b].filter(([origin, version]) => version > (a.get(origin) ?? 0))]);
}

/** Whether `heads` is at least as high as `wanted` for every origin. */
export function coversHeads(heads: Heads, wanted: Heads): boolean {
  for (const [origin, head] of wanted) if ((heads.get(origin) ?? 0) < head) return false;
  return true;
}

/** What a replica remembers about deletions after it has purged their tombstones. */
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

/**
 * Truncates each holding so that it has at most `spansMax` gaps, which is all that a peer's decoder accepts. The peer
 * then believes that the later versions are not held, and at worst sends them again.
 */
export function holdingsWithin(holdings: Holdings, spansMax: number): Holdings {
  if ([...holdings.values()].every(({ gaps }) => gaps.spanCount <= spansMax)) return holdings;
  return new Map([...holdings].map(([origin, holding]) => [origin, holdingWithin(holding, spansMax)]));
}

function holdingWithin(holding: Holding, spansMax: number): Holding {
  const firstExcessGap = holding.gaps.spans[spansMax];
  return firstExcessGap === undefined
    ? holding
    : { head: firstExcessGap[0] - 1, gaps: holding.gaps.takeSpans(spansMax) };
}

/**
 * Returns a 64-bit hash of the holdings as 16 hex digits, independent of the order of the origins. A collision makes
 * two members miss a difference in one of 2^64 comparisons.
 */
export function holdingsHash(holdings: Holdings): string {
  let high = 0;
  let low = 0;
  for (const [origin, holding] of holdings) {
    const share = holdingHash(origin, holding);
    high = (high + share[0]) >>> 0;
    low = (low + share[1]) >>> 0;
  }
  return hashText(high, low);
}

/** One origin's contribution to `holdingsHash`, which is the sum of all contributions. */
export function holdingHash(origin: OriginId, { head, gaps }: Holding): readonly [high: number, low: number] {
  const text = `${origin}:${head}:${gaps.toString()}`;
  return [hash32(text, 1), hash32(text, 2)];
}

export function hashText(high: number, low: number): string {
  return high.toString(16).padStart(8, "0") + low.toString(16).padStart(8, "0");
}

/** Encodes each range as two differences: from the previous range's end to its start, and from there to its end. */
export function writeRanges(writer: ByteWriter, ranges: Ranges): void {
  writer.varint(ranges.spanCount);
  let last = 0;
  for (const [low, high] of ranges.spans) {
    writer.varint(low - last).varint(high - low);
    last = high;
  }
}

export function readRanges(reader: ByteReader, spansMax: number): Ranges {
  const spans: Range[] = [];
  let last = 0;
  for (let left = reader.count(spansMax); left > 0; left--) {
    const low = last + reader.varint();
    const high = low + reader.varint();
    if (low < 1 || high > VERSION_MAX) throw new MalformedError("a range out of bounds");
    spans.push([low, high]);
    last = high;
  }
  return spans.length === 0 ? Ranges.empty : Ranges.from(spans);
}

export function writeHoldings(writer: ByteWriter, holdings: Holdings): void {
  writer.varint(holdings.size);
  for (const [origin, { head, gaps }] of holdings) {
    writer.hex(origin).varint(head);
    writeRanges(writer, gaps);
  }
}

export function writeHeads(writer: ByteWriter, heads: Heads): void {
  writer.varint(heads.size);
  for (const [origin, head] of heads) writer.hex(origin).varint(head);
}

export function readHeads(reader: ByteReader, originsMax: number): Map<OriginId, number> {
  const heads = new Map<OriginId, number>();
  for (let left = reader.count(originsMax); left > 0; left--) {
    const origin = reader.hex(ORIGIN_ID_LENGTH);
    const head = reader.varint();
    if (head > VERSION_MAX) throw new MalformedError("a version out of bounds");
    heads.set(origin, head);
  }
  return heads;
}

export function readHoldings(reader: ByteReader, originsMax: number, spansMax: number): Map<OriginId, Holding> {
  const holdings = new Map<OriginId, Holding>();
  for (let left = reader.count(originsMax); left > 0; left--) {
    const origin = reader.hex(ORIGIN_ID_LENGTH);
    const head = reader.varint();
    if (head > VERSION_MAX) throw new MalformedError(`head ${head}`);
    const gaps = readRanges(reader, spansMax);
    const lastMissing = gaps.spans.at(-1)?.[1] ?? 0;
    if (lastMissing >= head && !gaps.isEmpty) throw new MalformedError("a gap above its head");
    holdings.set(origin, { head, gaps });
  }
  return holdings;
}

/** Parses the holdings in a checkpoint manifest, which lists each origin's versions as text such as `1-40,42`. */
export function parseHoldings(written: Readonly<Record<string, string>>): Map<OriginId, Holding> {
  return new Map(
    Object.entries(written).map(([origin, versionsText]) => [
      origin,
      withVersions(NO_HOLDING, Ranges.parse(versionsText)),
    ]),
  );
}
