/** Which deletions may be forgotten, and what peers are told of them. */
import { type NodeId, type OriginId, Ranges } from "@patina/base";
import type { OriginRanges } from "@patina/gossip";
import { expect, test } from "vitest";
import { WantAnswerer } from "./want-answerer.js";
import { TombstoneGc } from "./tombstone-gc.js";
import { testAgentConfig } from "../config.js";
import { idOf, ModelStore } from "../testing/model-store.js";

const NOW = { monotonicMs: 0, wallMs: 1_790_000_000_000 };
const [B, C] = [2, 3].map(idOf) as [NodeId, NodeId];

test("reports count per database: those of a node's previous database do not count for its new one", () => {
  const store = new ModelStore(1);
  const own = store.origin;
  const [before, anew] = [`${B}${"1".repeat(16)}`, `${B}${"2".repeat(16)}`];
  let copies: OriginId[] = [own, before];
  store.members = { ...store.members, copies: () => copies };
  const gc = new TombstoneGc(store, testAgentConfig);
  const isStableAfter = (members: readonly NodeId[]): boolean => {
    const count = store.stable.length;
    for (const member of members) gc.noteHeld(member, store.holdings());
    gc.noteDurable({ monotonicMs: 0, wallMs: 0 });
    gc.run({ monotonicMs: 0, wallMs: 0 });
    return store.stable.length > count;
  };
  expect([isStableAfter([B]), isStableAfter([B])]).toEqual([false, true]);
  gc.noteHeld(B, store.holdings());
  copies = [own, anew];
  expect([isStableAfter([]), isStableAfter([C]), isStableAfter([B])]).toEqual([false, false, true]);
  expect(gc.rounds).toBe(2);
});

test("forgetting waits while the copy is joining, or a peer is reading its rows", () => {
  const store = new ModelStore(1);
  store.members = { ...store.members, copies: () => [store.origin] };
  const joining = { isWaiting: true };
  const gc = new TombstoneGc(store, testAgentConfig, joining);
  const forgetsAt = (monotonicMs: number): boolean => {
    store.stable.length = 0;
    gc.noteDurable({ monotonicMs: 0, wallMs: 0 });
    for (let round = 0; round < 2; round++) gc.run({ ...NOW, monotonicMs });
    return store.stable.length > 0;
  };
  expect(forgetsAt(0)).toBe(false);
  joining.isWaiting = false;
  gc.noteRead(B, false, NOW);
  expect([forgetsAt(1), forgetsAt(60_000)]).toEqual([false, true]);
});

test("a peer that requests forgotten versions is told so", () => {
  const store = new ModelStore(1);
  const theirs = `${B}${"1".repeat(16)}`;
  store.members = { ...store.members, copies: () => [store.origin, theirs] };
  store.forget(theirs, Ranges.of(1, 9));
  const gc = new TombstoneGc(store, testAgentConfig);
  const heads = new Map([[theirs, 4]]);
  const answerer = new WantAnswerer(store, testAgentConfig, gc);
  const told = (to: NodeId, wants: OriginRanges[]) =>
    answerer.answer(to, wants).filter((it) => it.kind === "frame" && /horizon|forgotten/.test(it.frame.kind));
  const wanting = (low: number): OriginRanges[] => [{ origin: theirs, versions: Ranges.of(low, 9) }];
  expect(told(B, wanting(1))).toEqual([]);
  store.forgotten = heads;
  expect(told(B, wanting(5))).toEqual([]);
  const frame = { kind: "forgotten", heads, copy: undefined };
  const horizon = { kind: "frame", to: B, frame: { kind: "horizon", stamp: 0n, applied: new Map() } };
  expect(told(B, wanting(4))).toEqual([horizon, { kind: "frame", to: B, frame }]);
});
