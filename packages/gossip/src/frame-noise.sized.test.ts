/**
 * Random frames of every kind survive encoding. The decoder throws nothing but MalformedError for damaged frames, and
 * keeps no more memory than their size allows.
 */
import { HLC_MAX, MalformedError, must, type Range, Ranges, Rng } from "@patina/base";
import { FUZZ_TEST, mutateBytes, randomBytes, searchOf, sized, weightMax, weightOf } from "@patina/base/testing";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { defaultGossipConfig, testGossipConfig } from "./config.ts";
import { decodeFrame, encodeFrame } from "./frame-codec.ts";
import type { Frame } from "./frame.ts";

const CASES = sized(30_000, 300_000);

const few = <Item>(item: fc.Arbitrary<Item>): fc.Arbitrary<Item[]> => fc.array(item, { maxLength: 4 });
const hex = (bytes: number): fc.Arbitrary<string> =>
  fc.uint8Array({ minLength: bytes, maxLength: bytes }).map((it) => Buffer.from(it).toString("hex"));
const ranges = fc
  .array(fc.tuple(fc.integer({ min: 1, max: 10_000 }), fc.nat(9)), { maxLength: 6 })
  .map((spans) => Ranges.from(spans.map(([low, more]): Range => [low, low + more])));
const [origin, node] = [hex(24), hex(16)];
const flag = fc.boolean();
const count = fc.maxSafeNat();
const version = fc.integer({ min: 1, max: 2 ** 50 });
const hlc = fc.bigInt(0n, HLC_MAX);
const cursor = fc.uint8Array({ maxLength: 30 });
const leases = fc.nat(0b1111);
const originRanges = few(fc.record({ origin, versions: ranges }));
const body = fc.oneof(
  fc.uint8Array({ maxLength: 30 }),
  fc.nat(300).map((length) => new Uint8Array(length)),
);
const changes = few(fc.record({ origin, version, hlc, body }));
const heads = few(fc.tuple(origin, fc.nat())).map((entries) => new Map(entries));
const holding = ranges.map((gaps) => ({ head: (gaps.spans.at(-1)?.[1] ?? 0) + 1, gaps }));
const holdings = few(fc.tuple(origin, holding)).map((entries) => new Map(entries));
const mark = fc.record(
  { origin, head: count, ageMs: count, isLate: fc.constant(true) },
  { requiredKeys: ["origin", "head", "ageMs"] },
);
const report = { isReply: flag, isDurable: flag };
const start = { boot: count, address: fc.string({ maxLength: 20 }) };

/** The type check fails until a new kind of frame has a generator here. */
const GENERATORS: { readonly [Kind in Frame["kind"]]: fc.Arbitrary<Extract<Frame, { kind: Kind }>> } = {
  hello: fc.record({
    kind: fc.constant("hello"),
    protocol: fc.record({ oldest: fc.nat(300), newest: fc.nat(300) }),
    cluster: fc.record({ name: fc.string({ unit: "grapheme", maxLength: 20 }), generation: count }),
    node,
  }),
  changes: fc.record({ kind: fc.constant("changes"), changes }),
  relay: fc.record({
    kind: fc.constant("relay"),
    interval: fc.record({ low: fc.nat(2 ** 32 - 1), high: fc.integer({ min: 1, max: 2 ** 32 }) }),
    changes,
  }),
  heads: fc.record({ kind: fc.constant("heads"), heads }),
  sum: fc.record({ kind: fc.constant("sum"), holdingsHash: hex(8), digest: hex(32), ...report }),
  holdings: fc.record({ kind: fc.constant("holdings"), holdings, ...report }),
  recent: fc.record({ kind: fc.constant("recent"), holdings, restHash: hex(8), ...report }),
  "holdings-want": fc.record({ kind: fc.constant("holdings-want"), ...report }),
  want: fc.record({ kind: fc.constant("want"), wants: originRanges }),
  empty: fc.record({ kind: fc.constant("empty"), empties: originRanges }),
  repairing: fc.record({ kind: fc.constant("repairing"), dependencies: heads }),
  repaired: fc.record({ kind: fc.constant("repaired"), isComplete: flag }),
  differs: fc.record({ kind: fc.constant("differs") }),
  "piece-want": fc.record({ kind: fc.constant("piece-want"), after: cursor, previous: count }),
  piece: fc.record({
    kind: fc.constant("piece"),
    number: count,
    previous: count,
    holdings,
    dependencies: heads,
    changes,
    after: cursor,
    next: cursor,
  }),
  start: fc.record({ kind: fc.constant("start"), ...start }),
  outlived: fc.record({ kind: fc.constant("outlived"), ...start, isThere: flag }),
  "reach-want": fc.record({ kind: fc.constant("reach-want"), nodes: few(node) }),
  reach: fc.record({ kind: fc.constant("reach"), reached: few(node), unreached: few(node) }),
  forgotten: fc.record({ kind: fc.constant("forgotten"), heads, copy: fc.option(origin, { nil: undefined }) }),
  horizon: fc.record({ kind: fc.constant("horizon"), stamp: hlc, applied: heads }),
  settled: fc.record({ kind: fc.constant("settled"), heads }),
  links: fc.record({
    kind: fc.constant("links"),
    links: few(fc.record({ origin, version, chain: fc.bigInt(0n, 2n ** 64n - 1n) })),
  }),
  "mark-want": fc.record({ kind: fc.constant("mark-want"), stamp: count, nodes: few(node) }),
  mark: fc.record({
    kind: fc.constant("mark"),
    stamp: count,
    marks: few(mark),
    isStale: flag,
    isUnfitToPublish: flag,
    heads,
    lapses: fc.record({ leases, isPartial: flag }),
  }),
  lapses: fc.record({
    kind: fc.constant("lapses"),
    stamp: count,
    lapses: few(fc.record({ node, leases, ageMs: count })),
  }),
};
const frame = fc.oneof(...Object.values<fc.Arbitrary<Frame>>(GENERATORS));

test("decodes every frame as it was encoded", FUZZ_TEST, async () => {
  await fc.assert(
    fc.property(frame, (it) => {
      expect(decodeFrame(encodeFrame(it), defaultGossipConfig)).toEqual(it);
    }),
    searchOf(sized(500, 10_000)),
  );
});

test("random, truncated, changed and extended bytes throw MalformedError or decode as a frame", FUZZ_TEST, async () => {
  const broken = fc.tuple(frame, fc.nat(), fc.nat(255), fc.nat(2)).map(([it, at, byte, how]) => {
    const bytes = encodeFrame(it);
    if (how === 0) return bytes.slice(0, at % bytes.length);
    if (how === 1) return new Uint8Array([...bytes, byte]);
    bytes[at % bytes.length] = byte;
    return bytes;
  });
  await fc.assert(
    fc.property(fc.oneof(broken, fc.uint8Array({ maxLength: 60 })), (bytes) => {
      try {
        decodeFrame(bytes, testGossipConfig);
      } catch (thrown) {
        expect(thrown).toBeInstanceOf(MalformedError);
      }
    }),
    searchOf(sized(2000, 50_000)),
  );
});

test(
  `${CASES} broken frames only ever throw MalformedError, and never become more than they were`,
  FUZZ_TEST,
  async () => {
    const { seed } = searchOf(CASES);
    const [rng, valid] = [new Rng(seed), (await fc.sample(frame, { seed, numRuns: CASES / 100 })).map(encodeFrame)];
    let refused = 0;
    for (let i = 0; i < CASES; i++) {
      const bytes = i % 4 === 0 ? randomBytes(80, rng) : mutateBytes(must(rng.pick(valid), "a frame"), rng);
      try {
        const decoded = decodeFrame(bytes, defaultGossipConfig);
        if (weightOf(decoded) > weightMax(bytes)) throw new Error(`${bytes.length} bytes became ${weightOf(decoded)}`);
        if (decoded.kind === "unknown") continue;
        // Whatever decodes as a frame must encode and decode to the same frame.
        expect(decodeFrame(encodeFrame(decoded), defaultGossipConfig)).toEqual(decoded);
      } catch (thrown) {
        if (!(thrown instanceof MalformedError)) throw thrown;
        refused++;
      }
    }
    expect(refused).toBeGreaterThan(CASES / 2);
    expect(refused).toBeLessThan(CASES);
  },
);
