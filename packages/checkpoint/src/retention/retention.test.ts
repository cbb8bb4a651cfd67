/**
 * Over any history, retention keeps three verified bases, if there were three, and complete chains, and nothing expires while
 * no checkpoint can be taken.
 */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { type Level, LEVELS, manifestIdFor } from "../manifest/keys.ts";
import { safetyObjections } from "./safety-checks.ts";
import { limitDeletedBases } from "./deletion-limit.ts";
import { MANUAL_BASES_MAX, RETENTION_POLICIES } from "./policy.ts";
import { decideRetention, type StoredCheckpoint, type RetentionFacts } from "./retention.ts";

const HOUR = 3_600_000;
const DAY = 24 * HOUR;
const START = Date.UTC(2026, 0, 1);
const policy = RETENTION_POLICIES.standard;

let made = 0;
function checkpoint(takenAtMs: number, level: Level = "base", parent: string | null = null, generation = 1) {
  const id = manifestIdFor(
    { generation, takenAtMs, level },
    (made++).toString(16).padStart(64, "0").split("").reverse().join(""),
  );
  return { id, level, parent, generation, takenAtMs } satisfies StoredCheckpoint;
}

function decide(stored: readonly StoredCheckpoint[], facts: Partial<RetentionFacts> = {}) {
  const nowMs = Math.max(...stored.map((it) => it.takenAtMs));
  const verified = new Set(stored.filter(({ level }) => level === "base").map(({ id }) => id));
  return decideRetention({ stored, verified, pinned: new Map(), nowMs, ...facts }, policy);
}

const ids = (verdicts: readonly { readonly id: string }[]): string[] => verdicts.map(({ id }) => id);
const dailyBases = (days: number): StoredCheckpoint[] =>
  Array.from({ length: days }, (_, day) => checkpoint(START + day * DAY));

describe("daily bases over two years", () => {
  const bases = dailyBases(730);
  const { keep, go } = decide(bases);

  test("are reduced to one for each of seven days, five weeks and twelve months", () => {
    const of = (why: string): number => keep.filter((it) => it.why === why).length;
    expect(keep.length + go.length).toBe(730);
    expect(keep.slice(0, 7).map(({ id }) => id)).toEqual(ids(bases.slice(-7).reverse()));
    expect(of("weekly")).toBeGreaterThanOrEqual(3);
    expect(of("monthly")).toBeGreaterThanOrEqual(10);
    expect(keep.length).toBeLessThanOrEqual(7 + 5 + 12);
  });

  test("do not expire during a long time without any checkpoint", () => {
    const later = decide(bases, { nowMs: START + 1000 * DAY });
    expect(ids(later.go)).toEqual(ids(go));
  });
});

test("deltas expire by the time of the newest checkpoint, and stay while another depends on them", () => {
  const base = checkpoint(START);
  const d2 = checkpoint(START + HOUR, "d2", base.id);
  const lone = checkpoint(START + HOUR + 1, "d0", base.id);
  const needed = checkpoint(START + 2 * HOUR, "d0", d2.id);
  const last = checkpoint(START + 3 * HOUR, "d0", needed.id);
  const facts = { verified: new Set<string>() };
  expect(ids(decide([base, d2, lone, needed, last], { ...facts, nowMs: START + 90 * DAY }).go)).toEqual([]);
  const bases = [50, 51, 52].map((hours) => checkpoint(START + hours * HOUR));
  const all = [base, d2, lone, needed, last, ...bases];
  const verified = new Set(ids(bases));
  // `last` is 49 h old, so it expires with the deltas that only it needs. The d2 is kept for 14 days, and with it the base.
  expect(ids(decide(all, { verified }).go).sort()).toEqual(ids([lone, needed, last]).sort());
  const pinned = new Map([[last.id, "it is being restored"]]);
  expect(ids(decide(all, { verified, pinned }).go)).toEqual([lone.id]);
});

test("an unverified base expires once a newer one and at least three in all are verified", () => {
  const bases = dailyBases(20);
  const verified = new Set(ids([bases[2], bases[5], bases[9]] as StoredCheckpoint[]));
  const { keep, go } = decide(bases, { verified });
  expect(ids(keep)).toEqual(expect.arrayContaining([...verified, ...ids(bases.slice(10))]));
  expect(go).toHaveLength(7);
  const two = new Set([...verified].slice(0, 2));
  expect(decide(bases, { verified: two }).go).toEqual([]);
});

test("an older generation is older, whatever its clock said", () => {
  const wrong = dailyBases(4).map((it) => checkpoint(it.takenAtMs + 4000 * DAY, "base", null, 1));
  const right = dailyBases(3).map((it) => checkpoint(it.takenAtMs, "base", null, 2));
  const { keep } = decide([...wrong, ...right], { nowMs: START + 3 * DAY });
  expect(ids(keep).slice(0, 3)).toEqual(ids(right).reverse());
});

test("a run deletes the oldest quarter of the bases, and later runs the others", () => {
  const stored = dailyBases(40);
  const decided = decide(stored);
  const all = ids(decided.go);
  const sizes: number[] = [];
  const marked = new Set<string>();
  while (marked.size < all.length) {
    const { go, keep } = limitDeletedBases(decided, stored, marked);
    expect([...ids(go), ...ids(keep)].sort()).toEqual(ids(stored).sort());
    const fresh = ids(go).filter((id) => !marked.has(id));
    expect(fresh).toEqual(all.filter((id) => !marked.has(id)).slice(-fresh.length));
    sizes.push(fresh.length);
    for (const id of fresh) marked.add(id);
  }
  expect(sizes).toEqual([10, 10, all.length - 20]);
});

test("a run deletes at least one base", () => {
  const stored = [checkpoint(START), checkpoint(START + 1), checkpoint(START + 2)];
  const go = ids(stored)
    .reverse()
    .map((id) => ({ id, why: "old" }));
  const { go: goes, keep } = limitDeletedBases({ asOfMs: START, keep: [], go }, stored, new Set());
  expect([ids(goes), ids(keep).length]).toEqual([[stored[0]?.id], 2]);
});

test("there is an objection if the store lacks a checkpoint that the cluster knows, unless that has expired", () => {
  const stored = dailyBases(3);
  const gone = checkpoint(START + 2 * DAY - HOUR, "d0", stored[1]?.id);
  const old = checkpoint(START - DAY, "d0");
  const noted = ids([gone, old, ...stored]);
  expect(safetyObjections(decide(stored), policy, { stored, noted })).toEqual([expect.stringContaining(gone.id)]);
});

test("a checkpoint dated in the future is kept, and changes nothing for the others", () => {
  const right = dailyBases(12);
  const nowMs = START + 12 * DAY;
  const futureDated = checkpoint(nowMs + 300 * DAY);
  const [without, beside] = [decide(right, { nowMs }), decide([...right, futureDated], { nowMs })];
  expect(ids(beside.keep)).toEqual([futureDated.id, ...ids(without.keep)]);
  expect(ids(beside.go)).toEqual(ids(without.go));
});

/** Random events in the history of a cluster. */
const step = fc.oneof(
  {
    weight: 6,
    arbitrary: fc.record({
      kind: fc.constant("take" as const),
      level: fc.constantFrom(...LEVELS),
      afterMs: fc.integer({ min: 1, max: 2 * DAY }),
    }),
  },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("verify" as const), back: fc.nat(2) }) },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant("jump" as const), byMs: fc.integer({ min: -40 * DAY, max: 60 * DAY }) }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("generation" as const) }) },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant("fail" as const), forMs: fc.integer({ min: 1, max: 90 * DAY }) }),
  },
  { weight: 4, arbitrary: fc.record({ kind: fc.constant("prune" as const) }) },
);

test("any history keeps three verified bases, if there were three, and complete chains", async () => {
  let pruned = 0;
  await fc.assert(
    fc.property(fc.array(step, { minLength: 20, maxLength: 150 }), (steps) => {
      let nowMs = START;
      let generation = 1;
      let stored: StoredCheckpoint[] = [];
      const verified = new Set<string>();
      for (const it of steps) {
        const ofGeneration = stored.filter((one) => one.generation === generation);
        if (it.kind === "take") {
          nowMs += it.afterMs;
          const longer = LEVELS.slice(0, LEVELS.indexOf(it.level) + 1);
          const parent = ofGeneration.filter(({ level }) => longer.includes(level)).at(-1);
          const isBase = it.level === "base" || parent === undefined || parent.takenAtMs > nowMs;
          stored.push(checkpoint(nowMs, isBase ? "base" : it.level, isBase ? null : parent.id, generation));
        } else if (it.kind === "verify") {
          const base = stored.filter(({ level }) => level === "base").at(-1 - it.back);
          if (base !== undefined) verified.add(base.id);
        } else if (it.kind === "jump") nowMs = Math.max(START, nowMs + it.byMs);
        else if (it.kind === "generation") generation++;
        else if (it.kind === "fail") nowMs += it.forMs;
        else {
          const { go, asOfMs } = decideRetention({ stored, verified, pinned: new Map(), nowMs }, policy);
          const newest = stored
            .filter((one) => verified.has(one.id))
            .toSorted(byAge)
            .at(-1);
          const had = stored.filter(({ id }) => verified.has(id)).length;
          const gone = new Set(ids(go));
          pruned += gone.size;
          stored = stored.filter(({ id }) => !gone.has(id));
          expect(stored.filter(({ id }) => verified.has(id)).length).toBeGreaterThanOrEqual(Math.min(had, 3));
          if (newest !== undefined) expect(ids(stored)).toContain(newest.id);
          const present = new Set(ids(stored));
          expect(stored.filter(({ parent }) => parent !== null && !present.has(parent))).toEqual([]);
          expect(asOfMs).toBeLessThanOrEqual(nowMs);
        }
      }
    }),
    { numRuns: 400 },
  );
  expect(pruned).toBeGreaterThan(1000);
});

function byAge(a: StoredCheckpoint, b: StoredCheckpoint): number {
  return a.generation - b.generation || a.takenAtMs - b.takenAtMs || (a.id < b.id ? -1 : 1);
}

test("only the newest manual bases are protected", () => {
  const manual = Array.from({ length: MANUAL_BASES_MAX + 1 }, (_, i) => ({ ...checkpoint(START + i), isManual: true }));
  const daily = dailyBases(5).slice(1);
  expect(ids(decide([...manual, ...daily], { verified: new Set(ids(daily)) }).go)).toEqual(ids(manual.slice(0, 1)));
});
