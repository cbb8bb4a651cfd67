/** Which deletions may be forgotten, and what happens to a copy that has missed a forgotten one. */
import { type Heads, type Hlc, must, type NodeId, type OriginId, Ranges } from "@patina/base";
import type { OriginRanges } from "@patina/gossip";
import { expect, test } from "vitest";
import { Baseline } from "./baseline.js";
import { TombstoneGc } from "./tombstone-gc.js";
import { testAgentConfig } from "../config.js";
import { idOf, ModelStore, originOf } from "../testing/model-store.js";

const NOW = { monotonicMs: 0, wallMs: 1_790_000_000_000 };
const [B, C] = [2, 3].map(idOf) as [NodeId, NodeId];

test("reports count per database: those of a node's previous database do not count for its new one", () => {
  const store = new ModelStore(1);
  const own = store.origin;
  const [before, anew] = [`${B}${"1".repeat(16)}`, `${B}${"2".repeat(16)}`];
  let copies: OriginId[] = [own, before];
  store.members = { ...store.members, copies: () => copies };
  const gc = new TombstoneGc(store, testAgentConfig, new Baseline(store));
  const isStableAfter = (members: readonly NodeId[]): boolean => {
    const count = store.stable.length;
    for (const member of members) gc.noteHeld(member, store.holdings());
    gc.noteDurable();
    gc.run({ monotonicMs: 0, wallMs: 0 });
    return store.stable.length > count;
  };
  expect([isStableAfter([B]), isStableAfter([B])]).toEqual([false, true]);
  gc.noteHeld(B, store.holdings());
  copies = [own, anew];
  expect([isStableAfter([]), isStableAfter([C]), isStableAfter([B])]).toEqual([false, false, true]);
  expect(gc.rounds).toBe(2);
});

test("a copy is too old if it lacks a forgotten deletion that could have removed one of its rows", () => {
  const [other, known] = [originOf(2), originOf(3)];
  const writer = new ModelStore(2);
  const write = { kind: "rows", rows: [{ table: "t", values: { id: "k" } }] } as const;
  const [outcome] = writer.commit([write], 1_000_000);
  const change = must(outcome?.ok === true ? outcome.change : undefined, "a change");
  const isTooOld = (baseline: Heads | undefined, stamp: Hlc, heads: Heads): boolean => {
    const store = new ModelStore(1);
    store.apply([change], [], new Map());
    store.forget(known, Ranges.of(1, 5));
    store.baseline = baseline;
    const gc = new TombstoneGc(store, testAgentConfig, new Baseline(store));
    gc.noteHorizon(B, { kind: "horizon", stamp, applied: new Map() });
    const result = gc.isTooOldFor(B, { kind: "forgotten", heads, copy: undefined }, NOW);
    const lacking = [...heads].filter(([origin]) => origin === other);
    expect(store.forgotten).toEqual(new Map(result ? [] : lacking)); // Missing deletions are recorded as forgotten.
    return result;
  };
  const forgotten = new Map([
    [other, 3],
    [known, 5],
    [originOf(1), 9],
  ]);
  expect(isTooOld(undefined, change.hlc, forgotten)).toBe(true);
  expect(isTooOld(undefined, change.hlc, new Map([[known, 5]]))).toBe(false); // It holds these versions.
  expect(isTooOld(undefined, change.hlc - 1n, forgotten)).toBe(false); // All its rows are younger.
  expect(isTooOld(new Map([[other, 3]]), change.hlc, forgotten)).toBe(false); // Its rows already reflect these deletions.
  expect(isTooOld(new Map([[other, 2]]), change.hlc, forgotten)).toBe(true);
});

test("a peer that requests forgotten versions is told so, and whether its own copy had reported them", () => {
  const store = new ModelStore(1);
  const theirs = `${B}${"1".repeat(16)}`;
  store.members = { ...store.members, copies: () => [store.origin, theirs] };
  store.forget(theirs, Ranges.of(1, 9));
  const gc = new TombstoneGc(store, testAgentConfig, new Baseline(store));
  const heads = new Map([[theirs, 4]]);
  const wanting = (low: number): OriginRanges[] => [{ origin: theirs, versions: Ranges.of(low, 9) }];
  expect(gc.horizonFrames(B, wanting(1))).toEqual([]);
  store.forgotten = heads;
  expect(gc.horizonFrames(B, wanting(5))).toEqual([]);
  const frame = { kind: "forgotten", heads, copy: undefined };
  const horizon = { kind: "frame", to: B, frame: { kind: "horizon", stamp: 0n, applied: new Map() } };
  expect(gc.horizonFrames(B, wanting(4))).toEqual([horizon, { kind: "frame", to: B, frame }]);
  for (let round = 0; round < 2; round++) {
    gc.noteHeld(B, store.holdings());
    gc.noteDurable();
    gc.run({ monotonicMs: 0, wallMs: 0 });
  }
  expect(gc.horizonFrames(B)).toEqual([horizon, { kind: "frame", to: B, frame: { ...frame, copy: theirs } }]);
  expect(gc.horizonFrames(C)).toContainEqual({ kind: "frame", to: C, frame });
});
