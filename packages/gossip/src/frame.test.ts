/** Frames keep their content and their documented bytes, and malformed bytes only throw MalformedError. */
import { ByteWriter, type Change, HLC_MAX, MalformedError, type Range, Ranges } from "@patina/base";
import { FUZZ_TEST, searchOf } from "@patina/base/testing";
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { defaultGossipConfig as roomy, testGossipConfig as config } from "./config.js";
import { decodeFrame, encodeFrame } from "./frame-codec.js";
import type { Frame } from "./frame.js";

const hex = (bytes: number): fc.Arbitrary<string> =>
  fc.uint8Array({ minLength: bytes, maxLength: bytes }).map((it) => Buffer.from(it).toString("hex"));
const ranges = fc
  .array(fc.tuple(fc.integer({ min: 1, max: 10_000 }), fc.nat(9)), { maxLength: 6 })
  .map((spans) => Ranges.from(spans.map(([low, more]): Range => [low, low + more])));
const originRanges = fc.array(fc.record({ origin: hex(24), versions: ranges }), { maxLength: 4 });
const change: fc.Arbitrary<Change> = fc.record({
  origin: hex(24),
  version: fc.integer({ min: 1, max: 2 ** 50 }),
  hlc: fc.bigInt(0n, HLC_MAX),
  body: fc.uint8Array({ maxLength: 30 }),
});
const holding = ranges.map((gaps) => ({ head: (gaps.spans.at(-1)?.[1] ?? 0) + 1, gaps }));
const [isReply, isDurable] = [fc.boolean(), fc.boolean()];

const frame: fc.Arbitrary<Frame> = fc.oneof(
  fc.record({
    kind: fc.constant("hello" as const),
    protocol: fc.record({ oldest: fc.nat(300), newest: fc.nat(300) }),
    cluster: fc.record({ name: fc.string({ unit: "grapheme", maxLength: 20 }), generation: fc.maxSafeNat() }),
    node: hex(16),
  }),
  fc.record({ kind: fc.constant("changes" as const), changes: fc.array(change, { maxLength: 4 }) }),
  fc.record({ kind: fc.constant("sum" as const), holdingsHash: hex(8), digest: hex(32), isReply, isDurable }),
  fc.record({
    kind: fc.constant("holdings" as const),
    holdings: fc.array(fc.tuple(hex(24), holding), { maxLength: 4 }).map((entries) => new Map(entries)),
    isReply,
    isDurable,
  }),
  fc.record({ kind: fc.constant("want" as const), wants: originRanges }),
  fc.record({ kind: fc.constant("empty" as const), empties: originRanges }),
  fc.record({
    kind: fc.constant("repairing" as const),
    dependencies: originRanges.map((all) => new Map(all.map((it) => [it.origin, it.versions.size]))),
  }),
  fc.record({ kind: fc.constant("repaired" as const), isComplete: fc.boolean() }),
  fc.record({ kind: fc.constant("start" as const), boot: fc.maxSafeNat(), address: fc.string({ maxLength: 20 }) }),
  fc.record({
    kind: fc.constant("outlived" as const),
    boot: fc.maxSafeNat(),
    address: fc.string({ maxLength: 20 }),
    isThere: fc.boolean(),
  }),
  fc.record({ kind: fc.constant("reach-want" as const), nodes: fc.array(hex(16), { maxLength: 4 }) }),
  fc.record({
    kind: fc.constant("reach" as const),
    reached: fc.array(hex(16), { maxLength: 4 }),
    unreached: fc.array(hex(16), { maxLength: 4 }),
  }),
  fc.record({
    kind: fc.constant("forgotten" as const),
    heads: originRanges.map((all) => new Map(all.map((it) => [it.origin, it.versions.size]))),
    copy: fc.option(hex(24), { nil: undefined }),
  }),
  fc.record({
    kind: fc.constant("horizon" as const),
    stamp: fc.bigInt(0n, HLC_MAX),
    applied: originRanges.map((all) => new Map(all.map((it) => [it.origin, it.versions.size]))),
  }),
  fc.record({
    kind: fc.constant("links" as const),
    links: fc.array(
      fc.record({
        origin: hex(24),
        version: fc.integer({ min: 1, max: 2 ** 50 }),
        chain: fc.bigInt(0n, 2n ** 64n - 1n),
      }),
      { maxLength: 4 },
    ),
  }),
);

describe("frames", () => {
  test("decodes every frame as it was encoded", () => {
    fc.assert(
      fc.property(frame, (it) => {
        expect(decodeFrame(encodeFrame(it), roomy)).toEqual(it);
      }),
      { numRuns: 500 },
    );
  });

  const origin = "0a".repeat(24);
  const versions = Ranges.from([
    [2, 3],
    [9, 9],
  ]);
  const golden: [Frame, string][] = [
    [
      {
        kind: "recent",
        holdings: new Map([[origin, { head: 5, gaps: Ranges.empty }]]),
        restHash: "0d".repeat(8),
        isReply: true,
        isDurable: true,
      },
      `0c01${origin}0500${"0d".repeat(8)}03`,
    ],
    [{ kind: "holdings-want", isReply: false, isDurable: true }, "0d02"],
    [{ kind: "piece-want", after: new Uint8Array([7]), previous: 4 }, "0e040107"],
    [
      {
        kind: "piece",
        number: 5,
        previous: 4,
        holdings: new Map(),
        dependencies: new Map([[origin, 6]]),
        changes: [],
        after: new Uint8Array([7]),
        next: new Uint8Array([8]),
      },
      `0f05040001${origin}060001070108`,
    ],
    [
      {
        kind: "hello",
        protocol: { oldest: 1, newest: 2 },
        cluster: { name: "iad", generation: 2 },
        node: "0b".repeat(16),
      },
      `00010203696164${"02"}${"0b".repeat(16)}`,
    ],
    [
      { kind: "changes", changes: [{ origin, version: 1, hlc: 2n, body: new Uint8Array([3]) }] },
      `0101${origin}01000000000000000200000000000000000103`,
    ],
    [
      { kind: "sum", holdingsHash: "0c".repeat(8), digest: "0d".repeat(32), isReply: true, isDurable: false },
      `02${"0c".repeat(8)}${"0d".repeat(32)}01`,
    ],
    [
      {
        kind: "holdings",
        holdings: new Map([[origin, { head: 10, gaps: versions }]]),
        isReply: false,
        isDurable: true,
      },
      `0301${origin}0a020201060002`,
    ],
    [{ kind: "want", wants: [{ origin, versions }] }, `0401${origin}0202010600`],
    [{ kind: "empty", empties: [] }, "0500"],
    [{ kind: "repairing", dependencies: new Map() }, "0700"],
    [{ kind: "repaired", isComplete: true }, "0601"],
    [{ kind: "relay", interval: { low: 0, high: 2 ** 32 }, changes: [] }, "080000" + "0000ffffffff00"],
    [{ kind: "heads", heads: new Map([[origin, 7]]) }, `0901${origin}07`],
    [{ kind: "start", boot: 300, address: "a:1" }, "80ac0203613a31"],
    [{ kind: "outlived", boot: 300, address: "a:1", isThere: true }, "81ac0203613a3101"],
    [{ kind: "reach-want", nodes: ["0b".repeat(16)] }, `8201${"0b".repeat(16)}`],
    [{ kind: "reach", reached: [], unreached: ["0b".repeat(16)] }, `830001${"0b".repeat(16)}`],
    [{ kind: "forgotten", heads: new Map([[origin, 7]]), copy: undefined }, `8401${origin}0700`],
    [{ kind: "forgotten", heads: new Map(), copy: origin }, `840001${origin}`],
    [{ kind: "horizon", stamp: 2n, applied: new Map([[origin, 7]]) }, `85000000000000000201${origin}07`],
    [{ kind: "settled", heads: new Map([[origin, 7]]) }, `8701${origin}07`],
    [{ kind: "differs" }, "88"],
    [{ kind: "mark-want", stamp: 5, nodes: [origin.slice(0, 32)] }, `890501${origin.slice(0, 32)}`],
    [
      {
        kind: "mark",
        stamp: 5,
        isStale: true,
        isStuck: false,
        lapses: { leases: 0, isPartial: false },
        marks: [{ origin, head: 7, ageMs: 9, isLate: true }],
        heads: new Map([[origin, 8]]),
      },
      `8a050101${origin}07090101${origin}08`,
    ],
    [
      {
        kind: "mark",
        stamp: 5,
        isStale: false,
        isStuck: true,
        lapses: { leases: 0b101, isPartial: true },
        marks: [],
        heads: new Map(),
      },
      "8a052e0000",
    ],
    [
      {
        kind: "mark",
        stamp: 5,
        isStale: false,
        isStuck: false,
        lapses: { leases: 0b1000, isPartial: false },
        marks: [],
        heads: new Map(),
      },
      "8a05400000",
    ],
    [
      { kind: "lapses", stamp: 5, lapses: [{ node: origin.slice(0, 32), leases: 2, ageMs: 9 }] },
      `8b0501${origin.slice(0, 32)}0209`,
    ],
    [{ kind: "links", links: [{ origin, version: 3, chain: 4n }] }, `8601${origin}030000000000000004`],
  ];

  test.each(golden.map(([it, bytes]) => ({ kind: it.kind, it, bytes })))(
    "keeps the bytes of $kind, which other releases read",
    ({ it, bytes }) => {
      expect(Buffer.from(encodeFrame(it)).toString("hex")).toBe(bytes);
    },
  );
});

describe("malformed frames", () => {
  const refuses = (bytes: Uint8Array): void => expect(() => decodeFrame(bytes, config)).toThrow(MalformedError);

  test("random, truncated, changed and extended bytes throw MalformedError or decode as a frame", FUZZ_TEST, () => {
    const broken = fc.tuple(frame, fc.nat(), fc.nat(255), fc.nat(2)).map(([it, at, byte, how]) => {
      const bytes = encodeFrame(it);
      if (how === 0) return bytes.slice(0, at % bytes.length);
      if (how === 1) return new Uint8Array([...bytes, byte]);
      bytes[at % bytes.length] = byte;
      return bytes;
    });
    fc.assert(
      fc.property(fc.oneof(broken, fc.uint8Array({ maxLength: 60 })), (bytes) => {
        try {
          decodeFrame(bytes, config);
        } catch (thrown) {
          expect(thrown).toBeInstanceOf(MalformedError);
        }
      }),
      searchOf(2000),
    );
  });

  test("refuses truncated frames and trailing bytes", () => {
    const it: Frame = { kind: "want", wants: [{ origin: "0a".repeat(24), versions: Ranges.of(5, 900) }] };
    const bytes = encodeFrame(it);
    for (let length = 0; length < bytes.length; length++) refuses(bytes.slice(0, length));
    refuses(new Uint8Array([...bytes, 0]));
  });

  test("refuses unknown types and counts beyond the limits", () => {
    refuses(new Uint8Array([13]));
    refuses(new Uint8Array([127]));
    expect(decodeFrame(new Uint8Array([200, 1, 2]), config)).toEqual({ kind: "unknown" }); // Unknown optional types are ignored.
    refuses(
      new ByteWriter()
        .u8(1)
        .varint(2 ** 40)
        .done(),
    );
    const tight = { ...config, originsMax: 1, spansMax: 1 };
    const many = Ranges.from([
      [1, 1],
      [3, 3],
    ]);
    for (const kind of ["want", "empty"] as const) {
      const two = [
        { origin: "0a".repeat(24), versions: Ranges.of(1, 1) },
        { origin: "0b".repeat(24), versions: Ranges.of(1, 1) },
      ];
      const frames: Frame[] = [two, [{ origin: "0a".repeat(24), versions: many }]].map((items) =>
        kind === "want" ? { kind, wants: items } : { kind, empties: items },
      );
      for (const it of frames) expect(() => decodeFrame(encodeFrame(it), tight)).toThrow(MalformedError);
    }
  });

  test("refuses version 0, which no member could hold or request", () => {
    const change = { origin: "0a".repeat(24), version: 0, hlc: 1n, body: new Uint8Array() };
    refuses(encodeFrame({ kind: "changes", changes: [change] }));
  });
});
