/** Frames keep their documented bytes, and malformed bytes only throw MalformedError. */
import { ByteWriter, MalformedError, Ranges } from "@patina/base";
import { describe, expect, test } from "vitest";
import { testGossipConfig as config } from "./config.ts";
import { decodeFrame, encodeFrame } from "./frame-codec.ts";
import type { Frame } from "./frame.ts";

describe("frames", () => {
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
        isUnfitToPublish: false,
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
        isUnfitToPublish: true,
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
        isUnfitToPublish: false,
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
