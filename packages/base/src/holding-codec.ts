/**
 * Encodes holdings for messages between agents, and decodes and validates them. A holding says which numbered
 * transactions (versions) a replica has from one writing database (an origin): all up to `head`, except the `gaps`.
 * `Heads` are the same without gaps. Every list is written as a count followed by its items. The readers throw
 * `MalformedError` for invalid input.
 */
import { type ByteWriter } from "./byte-writer.ts";
import { type ByteReader, MalformedError } from "./bytes.ts";
import { VERSION_MAX } from "./change.ts";
import { type Heads, type Holding, type Holdings, NO_HOLDING, withVersions } from "./holding.ts";
import { ORIGIN_ID_LENGTH, type OriginId } from "./ids.ts";
import { type Range, Ranges } from "./ranges.ts";

export function writeHoldings(writer: ByteWriter, holdings: Holdings): void {
  writer.varint(holdings.size);
  for (const [origin, { head, gaps }] of holdings) {
    writer.hex(origin).varint(head);
    writeRanges(writer, gaps);
  }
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

/**
 * Encodes each range as two differences: from the previous range's end to its start, and from there to its end. For
 * example, `5-6,10-13` becomes the count 2, then 5, 1, and then 4, 3.
 */
export function writeRanges(writer: ByteWriter, ranges: Ranges): void {
  writer.varint(ranges.spanCount);
  let previousEnd = 0;
  for (const [low, high] of ranges.spans) {
    writer.varint(low - previousEnd).varint(high - low);
    previousEnd = high;
  }
}

export function readRanges(reader: ByteReader, spansMax: number): Ranges {
  const spans: Range[] = [];
  let previousEnd = 0;
  for (let left = reader.count(spansMax); left > 0; left--) {
    const low = previousEnd + reader.varint();
    const high = low + reader.varint();
    if (low < 1 || high > VERSION_MAX) throw new MalformedError("a range out of bounds");
    spans.push([low, high]);
    previousEnd = high;
  }
  return spans.length === 0 ? Ranges.empty : Ranges.from(spans);
}

/**
 * A peer's decoder accepts at most `spansMax` gaps per holding. After the truncation, the peer believes that the later
 * versions are not held, and at worst sends them again.
 */
export function truncateToMaxGaps(holdings: Holdings, spansMax: number): Holdings {
  if ([...holdings.values()].every(({ gaps }) => gaps.spanCount <= spansMax)) return holdings;
  return new Map([...holdings].map(([origin, holding]) => [origin, holdingWithin(holding, spansMax)]));
}

function holdingWithin(holding: Holding, spansMax: number): Holding {
  const firstExcessGap = holding.gaps.spans[spansMax];
  if (firstExcessGap === undefined) return holding;
  const [gapStart] = firstExcessGap;
  return { head: gapStart - 1, gaps: holding.gaps.takeSpans(spansMax) };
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
