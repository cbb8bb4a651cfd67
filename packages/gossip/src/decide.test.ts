/** Decisions of gossip: which versions to request, what to push, and which peer to compare with. */
import {
  type Change,
  changeBytes,
  type Holding,
  heldVersions,
  withVersions,
  NO_HOLDING,
  type Now,
  type OriginId,
  type Range,
  Ranges,
  Rng,
} from "@patina/base";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { AntiEntropy } from "./anti-entropy.ts";
import { Broadcast, packChanges } from "./broadcast.ts";
import { testGossipConfig as config } from "./config.ts";
import { hasVersionsBeyond, versionsToRequest } from "./need.ts";

const ranges = fc
  .array(fc.tuple(fc.integer({ min: 1, max: 40 }), fc.nat(6)), { maxLength: 5 })
  .map((spans) => Ranges.from(spans.map(([low, more]): Range => [low, low + more])));
const holdings = fc.dictionary(fc.constantFrom("a", "b", "c"), ranges).map((held) => {
  return new Map(
    Object.entries(held).map(([origin, versions]): [string, Holding] => [origin, withVersions(NO_HOLDING, versions)]),
  );
});
const of = (map: ReadonlyMap<string, Holding>, origin: string): Ranges => heldVersions(map.get(origin) ?? NO_HOLDING);
const none = (): Ranges => Ranges.empty;
const at = (monotonicMs: number): Now => ({ monotonicMs, wallMs: 0 });
const change = (version: number, bytes = 10): Change => {
  return { origin: "a", version, hlc: 1n, body: new Uint8Array(bytes) };
};

describe("missing versions", () => {
  test("requests each version that the peer has and we lack exactly once, within the limit, unless it is on its way", async () => {
    await fc.assert(
      fc.property(holdings, holdings, holdings, fc.integer({ min: 1, max: 30 }), (mine, theirs, coming, max) => {
        const skip = (origin: OriginId): Ranges => of(coming, origin);
        const need = versionsToRequest(mine, theirs, max, skip);
        let all = 0;
        for (const origin of ["a", "b", "c"]) {
          const wanted = need.filter((it) => it.origin === origin);
          expect(wanted.length).toBeLessThanOrEqual(1);
          const useful = of(theirs, origin).subtract(of(mine, origin)).subtract(skip(origin));
          all += useful.size;
          const versions = wanted[0]?.versions ?? Ranges.empty;
          expect(versions.toString()).toBe(useful.take(versions.size).toString());
        }
        const asked = need.reduce((sum, { versions }) => sum + versions.size, 0);
        expect(asked).toBe(Math.min(all, max));
      }),
      { numRuns: 300 },
    );
  });

  test("repeated rounds make both sides equal, and canHelp tells when they are", async () => {
    await fc.assert(
      fc.property(holdings, holdings, (left, right) => {
        for (let round = 0; round < 200; round++) {
          const [toLeft, toRight] = [versionsToRequest(left, right, 7, none), versionsToRequest(right, left, 7, none)];
          expect(hasVersionsBeyond(right, left)).toBe(toLeft.length > 0);
          if (toLeft.length + toRight.length === 0) break;
          for (const [side, got] of [
            [left, toLeft],
            [right, toRight],
          ] as const) {
            for (const { origin, versions } of got)
              side.set(origin, withVersions(side.get(origin) ?? NO_HOLDING, versions));
          }
        }
        for (const origin of ["a", "b", "c"]) expect(of(left, origin).toString()).toBe(of(right, origin).toString());
      }),
      { numRuns: 100 },
    );
  });

  test("handles a version vector up to the greatest version as cheaply as any other", () => {
    const theirs = new Map([["a", { head: Number.MAX_SAFE_INTEGER - 1, gaps: Ranges.empty }]]);
    expect(versionsToRequest(new Map(), theirs, 5, none)).toEqual([{ origin: "a", versions: Ranges.of(1, 5) }]);
    expect(hasVersionsBeyond(theirs, new Map())).toBe(true);
  });
});

describe("broadcast", () => {
  test("sends the first change at once and later ones together, and starts over after a quiet moment", () => {
    const broadcast = new Broadcast(config);
    const wakeAfterMs = config.coalesceMs;
    expect(broadcast.offer([])).toEqual({ batches: [], isUrgent: false, wakeAfterMs: undefined });
    expect(broadcast.offer([change(1)])).toEqual({ batches: [[change(1)]], isUrgent: false, wakeAfterMs });
    expect(broadcast.offer([change(2)])).toEqual({ batches: [], isUrgent: false, wakeAfterMs: undefined });
    expect(broadcast.offer([change(3)])).toEqual({ batches: [], isUrgent: false, wakeAfterMs: undefined });
    expect(broadcast.onWake()).toEqual({ batches: [[change(2), change(3)]], isUrgent: false, wakeAfterMs });
    expect(broadcast.onWake()).toEqual({ batches: [], isUrgent: false, wakeAfterMs: undefined });
    expect(broadcast.offer([change(4)])).toEqual({ batches: [[change(4)]], isUrgent: false, wakeAfterMs });
  });

  test("sends a full batch without waiting, and never has two timers", () => {
    const broadcast = new Broadcast(config);
    broadcast.offer([change(1)]);
    const { batches, wakeAfterMs } = broadcast.offer([change(2, config.coalesceBytesMax)]);
    expect([batches.flat().length, wakeAfterMs]).toEqual([1, undefined]);
    expect(broadcast.offer([change(3)]).batches).toEqual([]);
    expect(
      broadcast
        .onWake()
        .batches.flat()
        .map((it) => it.version),
    ).toEqual([3]);
  });

  test("sends every change once and in order, with at most one pending timer", async () => {
    const step = fc.oneof(
      fc.record({ sizes: fc.array(fc.nat(400), { maxLength: 4 }) }),
      fc.record({ wake: fc.constant(true) }),
    );
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 40 }), (steps) => {
        const broadcast = new Broadcast(config);
        const sent: Change[] = [];
        let [offered, due] = [0, 0];
        const run = (it: ReturnType<Broadcast["onWake"]>): void => {
          sent.push(...it.batches.flat());
          if (it.wakeAfterMs !== undefined) due++;
          expect(due).toBeLessThanOrEqual(1);
        };
        for (const it of steps) {
          if ("sizes" in it) run(broadcast.offer(it.sizes.map((size) => change(++offered, size))));
          else if (due > 0) {
            due--;
            run(broadcast.onWake());
          }
        }
        while (due > 0) {
          due--;
          run(broadcast.onWake());
        }
        expect(sent.map(({ version }) => version)).toEqual(Array.from({ length: offered }, (_, i) => i + 1));
      }),
    );
  });

  test("fills frames up to the size limit, with at least one change each", async () => {
    await fc.assert(
      fc.property(fc.array(fc.nat(900), { maxLength: 30 }), (sizes) => {
        const changes = sizes.map((size, i) => change(i + 1, size));
        const frames = packChanges(changes, config.frameBytesMax);
        expect(frames.flat()).toEqual(changes);
        const bytes = frames.map((frame) => frame.reduce((sum, it) => sum + changeBytes(it), 0));
        frames.forEach((frame, i) => {
          expect(frame.length).toBeGreaterThan(0);
          expect(frame.length === 1 || (bytes[i] ?? 0) <= config.frameBytesMax).toBe(true);
          const next = frames[i + 1]?.[0];
          if (next !== undefined) expect((bytes[i] ?? 0) + changeBytes(next)).toBeGreaterThan(config.frameBytesMax);
        });
      }),
    );
  });
});

describe("anti-entropy", () => {
  const peers = ["p1", "p2", "p3"];
  const antiEntropy = (): AntiEntropy => new AntiEntropy(config, new Rng(1));

  test("starts no round while another is in progress", () => {
    const it = antiEntropy();
    const first = it.pickPeer(peers, at(0)) ?? "";
    expect(peers).toContain(first);
    expect(it.pickPeer(peers, at(config.syncTimeoutMs - 1))).toBeUndefined();
    expect(it.pickPeer(peers, at(config.syncTimeoutMs))).toBeDefined();
  });

  test("ends a round when its peer answers or disconnects, but not when another peer answers", () => {
    const it = antiEntropy();
    it.beginRoundWith("p1", at(10_000));
    it.onAnswer("p2", at(10_000));
    expect(it.pickPeer(peers, at(10_001))).toBeUndefined();
    it.onAnswer("p1", at(10_001));
    expect(it.pickPeer(["p2"], at(10_001))).toBe("p2");
    it.forgetPeer("p2");
    expect(it.pickPeer(["p3"], at(10_001))).toBe("p3");
  });

  test("waits for a silent peer once, then tries it in turn without waiting", () => {
    const it = antiEntropy();
    const rounds = { p1: 0, p2: 0, p3: 0 };
    let skipped = 0;
    for (let ms = 0; ms < 300_000; ms += 1000) {
      const peer = it.pickPeer(peers, at(ms)) as keyof typeof rounds | undefined;
      if (peer === undefined) skipped++;
      else rounds[peer]++;
      if (peer !== undefined && peer !== "p1") it.onAnswer(peer, at(ms));
    }
    expect(skipped).toBe(config.syncTimeoutMs / 1000 - 1);
    for (const count of Object.values(rounds)) expect(count).toBeGreaterThan(40);
    expect(rounds.p2 + rounds.p3).toBeGreaterThan(3 * rounds.p1);
  });

  test("waits again for a peer that has answered again", () => {
    const it = antiEntropy();
    it.pickPeer(["p1"], at(0));
    expect(it.pickPeer(["p1"], at(5000))).toBe("p1");
    expect(it.pickPeer(["p1"], at(5001))).toBe("p1");
    it.onAnswer("p1", at(5002));
    it.pickPeer(["p1"], at(6000));
    expect(it.pickPeer(peers, at(6001))).toBeUndefined();
  });

  test("starts no round without peers", () => {
    const it = antiEntropy();
    expect(it.pickPeer([], at(0))).toBeUndefined();
    expect(it.pickPeer(["p1"], at(0))).toBe("p1");
  });

  test("compares with every peer within a bounded number of rounds", () => {
    const it = antiEntropy();
    const all = Array.from({ length: 10 }, (_, i) => `p${i}`);
    const last = new Map(all.map((peer) => [peer, 0]));
    for (let round = 1; round <= 400; round++) {
      const peer = it.pickPeer(all, at(round * 1000)) ?? "";
      it.onAnswer(peer, at(round * 1000));
      last.set(peer, round);
      for (const seen of last.values()) expect(round - seen).toBeLessThan(60);
    }
    const waits = Array.from({ length: 200 }, () => it.nextRoundAfterMs());
    expect(Math.min(...waits)).toBeGreaterThanOrEqual(config.syncIntervalMinMs);
    expect(Math.max(...waits)).toBeLessThanOrEqual(config.syncIntervalMaxMs);
    expect(new Set(waits).size).toBeGreaterThan(100);
  });

  test("keeps versions as requested until the answer, the disconnection of the peer, or the timeout", () => {
    const it = antiEntropy();
    const ask = (peer: string, low: number, high: number, ms: number): void =>
      it.noteRequested(peer, [{ origin: "a", versions: Ranges.of(low, high) }], at(ms), config.wantTimeoutMs);
    ask("p1", 1, 5, 0);
    ask("p2", 6, 9, 1000);
    expect(it.expectedVersions("a", at(1000)).toString()).toBe("1-9");
    expect(it.expectedVersions("a", at(config.wantTimeoutMs)).toString()).toBe("6-9");
    expect(it.expectedVersions("b", at(0)).isEmpty).toBe(true);
    ask("p3", 20, 20, 1000);
    it.onRepaired("p2");
    expect(it.expectedVersions("a", at(1000)).toString()).toBe("1-5,20");
    it.forgetPeer("p3");
    expect(it.expectedVersions("a", at(1000)).toString()).toBe("1-5");
  });

  test("closes only the oldest request when a peer has answered", () => {
    const it = antiEntropy();
    it.noteRequested("p1", [{ origin: "o1", versions: Ranges.of(1, 5) }], at(0), 500);
    it.noteRequested("p1", [{ origin: "o1", versions: Ranges.of(6, 9) }], at(1), 500);
    it.onRepaired("p1");
    expect(it.expectedVersions("o1", at(2)).toString()).toBe(Ranges.of(6, 9).toString());
    it.onRepaired("p1");
    expect(it.expectedVersions("o1", at(2)).isEmpty).toBe(true);
  });

  test("does not repeat a late request to the same peer, but may ask another", () => {
    const it = antiEntropy();
    it.noteRequested("p1", [{ origin: "o1", versions: Ranges.of(1, 5) }], at(0), 100);
    it.noteRequested("p1", [{ origin: "o1", versions: Ranges.of(6, 9) }], at(200), 100);
    expect(it.expectedVersions("o1", at(250)).toString()).toBe("6-9");
    expect(it.expectedVersions("o1", at(250), "p2").toString()).toBe("6-9");
    expect(it.expectedVersions("o1", at(250), "p1").toString()).toBe("1-9");
    it.onRepaired("p1");
    expect(it.expectedVersions("o1", at(250), "p1").toString()).toBe("6-9");
    expect(it.expectedVersions("o1", at(200 + config.wantTimeoutMs), "p1").isEmpty).toBe(true);
  });
});
