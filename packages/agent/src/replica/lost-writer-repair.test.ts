/** Whose rows repair the loss of a writer, and when its dependencies are dropped. */
import { AppError, must, type OriginId, Ranges, VERSION_MAX } from "@patina/base";
import { describe, expect, test } from "vitest";
import { defaultAgentConfig, testAgentConfig as config } from "../config.js";
import { EarlyChanges } from "./early-changes.js";
import { LostWriterRepair } from "./lost-writer-repair.js";
import { idOf, originOf } from "../testing/model-store.js";
import {
  LOST,
  SELF,
  START,
  at,
  upTo,
  incompleteMember,
  piece,
  asked,
  isRepaired,
} from "../testing/incomplete-member.js";

test("the rows of one complete member are enough", () => {
  const { repair, settled } = incompleteMember([1, 2, 3, 4]);
  repair.noteComparable(idOf(3), true);
  expect(asked(repair.onRoundDue([1, 3, 4].map(idOf), at(0)))).toEqual([idOf(3)]);
  expect(repair.isUnderWay).toBe(true);
  expect(isRepaired(repair.onPiece(idOf(3), piece(upTo(6)), at(1)))).toBe(true);
  expect(settled).toEqual(["settled 6"]);
  expect(repair.isUnderWay).toBe(false);
});

test.each([
  ["lacks the dependency, too,", piece(upTo(6), true)],
  ["has the same gap", piece(upTo(6, Ranges.of(2, 2)), true)],
])("a member that %s is not enough, but all enlisted members together are", (_, first) => {
  const { repair, settled, held } = incompleteMember([1, 2, 3]);
  held.set(LOST, upTo(5, Ranges.of(2, 2)));
  const peers = [1, 3].map(idOf);
  const later = config.lostWriterRepairEveryMs;
  repair.onRoundDue(peers, at(0));
  const [one] = asked(repair.onRoundDue(peers, at(later)));
  const [other] = asked(repair.onPiece(must(one, "a peer"), first, at(later)));
  expect(settled).toEqual([]);
  expect([one, other].sort()).toEqual(peers);
  const last = piece(upTo(8, Ranges.parse("2,7")), true);
  expect(isRepaired(repair.onPiece(must(other, "a peer"), last, at(later)))).toBe(true);
  expect(settled).toEqual(["settled 2,6-8"]);
});

test("a complete peer that lacks a version we merged cannot settle the repair alone", () => {
  const { repair, settled } = incompleteMember([1, 2, 3], Ranges.of(8, 8));
  repair.noteComparable(idOf(1), true);
  const peers = [1, 3].map(idOf);
  repair.onRoundDue(peers, at(0));
  expect(repair.onPiece(idOf(1), piece(upTo(6)), at(1))).toEqual([]);
  expect(asked(repair.onRoundDue(peers, at(config.lostWriterRepairEveryMs)))).toEqual([idOf(3)]);
  expect(isRepaired(repair.onPiece(idOf(3), piece(upTo(6)), at(config.lostWriterRepairEveryMs)))).toBe(true);
  expect(settled).toEqual(["settled 6-8"]);
});

test("a peer without missing dependencies that lacks a version held here is read as one of all members", () => {
  const { repair, settled, held } = incompleteMember([1, 2]);
  held.set(LOST, upTo(8, Ranges.of(6, 7)));
  repair.noteComparable(idOf(1), true);
  repair.onRoundDue([idOf(1)], at(0));
  expect(repair.onPiece(idOf(1), piece(upTo(5)), at(1))).toEqual([]);
  const later = 1 + config.lostWriterRepairEveryMs;
  expect(asked(repair.onRoundDue([idOf(1)], at(later)))).toEqual([idOf(1)]);
  expect(isRepaired(repair.onPiece(idOf(1), piece(upTo(5)), at(later)))).toBe(true);
  expect(settled).toEqual(["settled 6-7"]);
});

test("the rows of a peer that still waits for the lost versions do not count", () => {
  const { repair, settled } = incompleteMember([1, 2]);
  repair.onRoundDue([idOf(1)], at(config.lostWriterRepairEveryMs));
  const unaware = piece(upTo(6), false, { dependencies: new Map([[LOST, 9]]) });
  expect(repair.onPiece(idOf(1), unaware, at(config.lostWriterRepairEveryMs))).toEqual([]);
  expect([settled, repair.isUnderWay]).toEqual([[], false]);
});

test("dependencies on another lost writer that come with merged rows are dropped as well", () => {
  const { store, repair, settled, held } = incompleteMember([1, 2]);
  const other = originOf(8);
  held.set(other, upTo(4));
  let dependsOnBoth = false;
  store.unresolvable = {
    ...store.unresolvable,
    list: () => (settled.length > 0 ? [] : dependsOnBoth ? [LOST, other] : [LOST]),
    hasEnded: (origin) => origin === LOST || origin === other,
  };
  const join = store.join.bind(store);
  store.join = (changes, dependencies) => {
    dependsOnBoth = true;
    return join(changes, dependencies);
  };
  const later = config.lostWriterRepairEveryMs;
  repair.onRoundDue([idOf(1)], at(0));
  expect(asked(repair.onRoundDue([idOf(1)], at(later)))).toEqual([idOf(1)]);
  const holdings = new Map([
    [originOf(1), upTo(3)],
    [LOST, upTo(6)],
    [other, upTo(4)],
  ]);
  const dependencies = new Map([
    [originOf(1), 3],
    [LOST, 6],
    [other, VERSION_MAX],
  ]);
  expect(isRepaired(repair.onPiece(idOf(1), piece(upTo(6), false, { holdings, dependencies }), at(later)))).toBe(true);
  expect(settled).toEqual(["settled 6", "settled "]);
});

test("a complete peer that lacks a row merged from an incomplete one cannot settle the repair alone", () => {
  const { repair, settled } = incompleteMember([1, 2, 3, 4], Ranges.of(6, 6));
  const later = 3 * config.lostWriterRepairEveryMs;
  repair.onRoundDue([1, 3, 4].map(idOf), at(0));
  const [one] = asked(repair.onRoundDue([1, 3, 4].map(idOf), at(later)));
  const complete = must(
    [1, 3, 4].map(idOf).find((it) => it !== one),
    "a peer",
  );
  repair.noteComparable(complete, true);
  expect(asked(repair.onPiece(must(one, "a peer"), piece(upTo(6), true), at(later)))).toEqual([complete]);
  expect(isRepaired(repair.onPiece(complete, piece(upTo(5)), at(later)))).toBe(false);
  expect(settled).toEqual([]);
});

test("the versions of a complete member count alone, whatever incomplete ones have reported", () => {
  const { repair, settled } = incompleteMember([1, 2, 3, 4]);
  const later = 3 * config.lostWriterRepairEveryMs;
  repair.onRoundDue([1, 3, 4].map(idOf), at(0));
  const [one] = asked(repair.onRoundDue([1, 3, 4].map(idOf), at(later)));
  const complete = must(
    [1, 3, 4].map(idOf).find((it) => it !== one),
    "a peer",
  );
  repair.noteComparable(complete, true);
  expect(asked(repair.onPiece(must(one, "a peer"), piece(upTo(7), true), at(later)))).toEqual([complete]);
  expect(isRepaired(repair.onPiece(complete, piece(upTo(5)), at(later)))).toBe(true);
  expect(settled).toEqual(["settled "]);
});

test("a version that goes into quarantine during the repair does not make complete peers look incomplete", () => {
  const { store, repair, held } = incompleteMember([1, 2, 3]);
  const other = originOf(8);
  expect(asked(repair.onRoundDue([idOf(1)], at(0)))).toEqual([idOf(1)]);
  held.set(other, upTo(1));
  store.quarantinedIn = (origin: OriginId) => (origin === other ? Ranges.of(1, 1) : Ranges.empty);
  const answer = piece(upTo(5));
  const dependencies = new Map([...answer.dependencies, [other, 1]]);
  expect(isRepaired(repair.onPiece(idOf(1), { ...answer, dependencies }, at(1)))).toBe(true);
});

test("a version of another lost writer that no member can apply does not delay the repair", () => {
  const { store, repair, settled, held } = incompleteMember([1, 2]);
  const other = originOf(8);
  held.set(other, upTo(4));
  store.unresolvable = { ...store.unresolvable, hasEnded: (origin) => origin === LOST || origin === other };
  store.quarantinedIn = (origin: OriginId) => (origin === other ? Ranges.of(4, 4) : Ranges.empty);
  repair.noteComparable(idOf(1), true);
  repair.onRoundDue([idOf(1)], at(0));
  const holdings = new Map([
    [originOf(1), upTo(3)],
    [LOST, upTo(6)],
    [other, upTo(3)],
  ]);
  const dependencies = new Map([
    [originOf(1), 3],
    [LOST, 6],
    [other, 4],
  ]);
  expect(isRepaired(repair.onPiece(idOf(1), piece(upTo(6), false, { holdings, dependencies }), at(1)))).toBe(true);
  expect(settled).toEqual(["settled 6"]);
});

test("a change of the roster discards the merged rows", () => {
  const { store, repair, settled } = incompleteMember([1, 2, 3]);
  const later = 2 * config.lostWriterRepairEveryMs;
  const peers = [1, 3].map(idOf);
  repair.onRoundDue(peers, at(0));
  const [one] = asked(repair.onRoundDue(peers, at(later)));
  repair.onPiece(must(one, "a peer"), piece(upTo(6), true), at(later));
  store.members = { ...store.members, roster: () => [must(one, "a peer"), idOf(SELF)] };
  expect(repair.onRoundDue([must(one, "a peer")], at(later))).toEqual([]);
  expect([settled, repair.isUnderWay]).toEqual([[], false]);
});

describe("while an enlisted member is away", () => {
  const [there, all] = [[1].map(idOf), [1, 3].map(idOf)];

  test("a member without a digest may still prove to be complete", () => {
    const { repair, settled } = incompleteMember([1, 2, 3]);
    expect(asked(repair.onRoundDue(there, at(0)))).toEqual(there);
    expect(isRepaired(repair.onPiece(idOf(1), piece(upTo(6)), at(1)))).toBe(true);
    expect(settled).toEqual(["settled 6"]);
  });

  test("incomplete members are not read, since they would have to be read again", () => {
    const { repair, settled } = incompleteMember([1, 2, 3]);
    repair.onRoundDue(there, at(0));
    expect(asked(repair.onPiece(idOf(1), piece(upTo(6), true, { next: Uint8Array.of(1) }), at(1)))).toEqual([]);
    const later = 1 + config.lostWriterRepairEveryMs;
    expect(repair.onRoundDue(there, at(later))).toEqual([]);
    expect(asked(repair.onRoundDue(all, at(later)))).toHaveLength(1);
    expect(settled).toEqual([]);
  });

  test("a member that has become complete is read again", () => {
    const { repair } = incompleteMember([1, 2, 3]);
    repair.onRoundDue(there, at(0));
    repair.onPiece(idOf(1), piece(upTo(6), true), at(1));
    repair.noteComparable(idOf(1), true);
    expect(asked(repair.onRoundDue(there, at(1 + config.lostWriterRepairEveryMs)))).toEqual(there);
  });
});

test("the rows of a peer that lacks versions held here do not count", () => {
  const { repair, settled } = incompleteMember([1, 2]);
  repair.noteComparable(idOf(1), true);
  repair.onRoundDue([idOf(1)], at(0));
  const behind = piece(upTo(6), false, { holdings: new Map([[LOST, upTo(6)]]) });
  expect(repair.onPiece(idOf(1), behind, at(1))).toEqual([]);
  expect(asked(repair.onRoundDue([idOf(1)], at(2)))).toEqual([]);
  expect(asked(repair.onRoundDue([idOf(1)], at(1 + config.lostWriterRepairEveryMs)))).toEqual([idOf(1)]);
  repair.onPiece(idOf(1), piece(upTo(4)), at(2 + config.lostWriterRepairEveryMs));
  expect(settled).toEqual([]);
});

test("the repair starts over after changes with the same unresolvable dependency", () => {
  const { repair, settled } = incompleteMember([1, 2]);
  repair.noteComparable(idOf(1), true);
  repair.onRoundDue([idOf(1)], at(0));
  repair.onRepaired(new Map([[LOST, 5]]), at(1));
  expect(repair.isUnderWay).toBe(true);
  repair.onRepaired(new Map([[LOST, VERSION_MAX]]), at(1));
  expect(repair.onPiece(idOf(1), piece(upTo(6)), at(1))).toEqual([]);
  expect(settled).toEqual([]);
});

test("a late piece is not taken for the requested one", () => {
  const { repair, settled } = incompleteMember([1, 2]);
  repair.noteComparable(idOf(1), true);
  repair.onRoundDue([idOf(1)], at(0));
  const cursor = new Uint8Array([7]);
  expect(repair.onPiece(idOf(1), piece(upTo(6), false, { after: cursor }), at(1))).toEqual([]);
  expect(asked(repair.onPiece(idOf(1), piece(upTo(6), false, { next: cursor }), at(1)))).toEqual([idOf(1)]);
  expect(repair.onPiece(idOf(1), piece(upTo(6)), at(2))).toEqual([]);
  expect(settled).toEqual([]);
  expect(isRepaired(repair.onPiece(idOf(1), piece(upTo(6), false, { after: cursor }), at(3)))).toBe(true);
});

test("without a complete member, the first member starts and the others wait", () => {
  const { repair } = incompleteMember([1, 2, 3, 4]);
  const peers = [0, 1, 3, 4].map(idOf);
  expect(asked(repair.onRoundDue(peers, at(0)))).toEqual([]);
  expect(asked(repair.onRoundDue(peers, at(2 * config.lostWriterRepairEveryMs - 1)))).toEqual([]);
  expect(asked(repair.onRoundDue(peers, at(2 * config.lostWriterRepairEveryMs)))).toHaveLength(1);
});

test("no repair starts while another missing dependency can still arrive", () => {
  const { store, repair } = incompleteMember([1, 2]);
  repair.noteComparable(idOf(1), true);
  store.dependencies = () =>
    new Map([
      [originOf(1), 4],
      [LOST, VERSION_MAX],
    ]);
  expect(repair.onRoundDue([idOf(1)], at(0))).toEqual([]);
  store.dependencies = () =>
    new Map([
      [originOf(1), 3],
      [LOST, VERSION_MAX],
    ]);
  expect(asked(repair.onRoundDue([idOf(1)], at(1)))).toEqual([idOf(1)]);
});

test("a silent peer is given up, and another is read next", () => {
  const { repair } = incompleteMember([1, 2, 3]);
  for (const n of [1, 3]) repair.noteComparable(idOf(n), true);
  const peers = [1, 3].map(idOf);
  const [one] = asked(repair.onRoundDue(peers, at(0)));
  expect(repair.onRoundDue(peers, at(1))).toEqual([]);
  let nowMs = config.gossip.wantTimeoutMs;
  for (; asked(repair.onRoundDue(peers, at(nowMs))).length > 0; nowMs += config.gossip.wantTimeoutMs);
  expect(repair.isUnderWay).toBe(false);
  expect(repair.mayRequestFrom(idOf(9))).toBe(true);
  const [other] = asked(repair.onRoundDue(peers, at(nowMs + config.lostWriterRepairEveryMs)));
  expect([one, other].sort()).toEqual(peers);
  expect([repair.mayRequestFrom(idOf(9)), repair.mayRequestFrom(must(one, "a peer"))]).toEqual([false, true]);
  repair.forgetPeer(must(other, "a peer"));
  expect(repair.isUnderWay).toBe(false);
});

test("the last enlisted member needs no other rows", () => {
  const { repair, settled, held } = incompleteMember([SELF], Ranges.of(8, 8));
  held.set(LOST, upTo(5, Ranges.of(2, 2)));
  expect(isRepaired(repair.onRoundDue([], at(0)))).toBe(true);
  expect(settled).toEqual(["settled 2,6-8"]);
});

test("a member that has just joined does not take itself for the last one", () => {
  const { store, repair, settled } = incompleteMember([SELF]);
  store.dependencies = () =>
    new Map([
      [originOf(1), 4],
      [LOST, VERSION_MAX],
    ]);
  expect(repair.onRoundDue([idOf(1)], at(0))).toEqual([]);
  expect([settled, repair.isUnderWay]).toEqual([[], false]);
});

test("a row that could not be merged prevents the repair only if our rows depend on its writer", () => {
  const { store, repair, settled, held } = incompleteMember([1, 2]);
  const other = originOf(8);
  held.set(other, upTo(4));
  store.unresolvable = { ...store.unresolvable, hasEnded: (origin) => origin === LOST || origin === other };
  const change = { origin: other, version: 9, hlc: 1n, body: new Uint8Array() };
  const refuse = {
    applied: 0,
    rows: [],
    forked: [],
    conflicts: [],
    quarantined: [{ change, reason: "no such table" }],
  };
  store.join = () => refuse;
  repair.noteComparable(idOf(1), true);
  repair.onRoundDue([idOf(1)], at(0));
  const holdings = new Map([
    [originOf(1), upTo(3)],
    [LOST, upTo(6)],
    [other, upTo(4)],
  ]);
  const first = piece(upTo(6), false, { holdings, next: new Uint8Array([1]) });
  expect(asked(repair.onPiece(idOf(1), first, at(1)))).toEqual([idOf(1)]);
  store.unresolvable = { ...store.unresolvable, list: () => [LOST, other] };
  const last = piece(upTo(6), false, { holdings, after: new Uint8Array([1]) });
  expect(repair.onPiece(idOf(1), last, at(2)).some(({ kind }) => kind === "event")).toBe(false);
  expect([settled, repair.isUnderWay]).toEqual([[], false]);
});

test("a busy store is retried without losing progress", () => {
  const { store, repair, settled } = incompleteMember([SELF]);
  const { unresolvable } = store;
  const busy = new AppError("store-busy", "another one writes");
  store.unresolvable = {
    ...unresolvable,
    settle: () => {
      throw busy;
    },
  };
  expect(repair.onRoundDue([], at(0))).toEqual([]);
  store.unresolvable = unresolvable;
  expect(isRepaired(repair.onRoundDue([], at(1)))).toBe(true);
  expect(settled).toEqual(["settled "]);
});

test("an evicted member is not read", () => {
  const { store, repair } = incompleteMember([2, 3]);
  store.members = { ...store.members, isNodeEvicted: (node) => node === idOf(1) };
  repair.noteComparable(idOf(1), true);
  expect(repair.onRoundDue([idOf(1)], at(0))).toEqual([]);
  expect(repair.isUnderWay).toBe(false);
});

test("the time of a network cut does not lengthen the pause after a repair that it interrupted", () => {
  const { store } = incompleteMember([2, 3, 4]);
  const repair = new LostWriterRepair(store, defaultAgentConfig, new EarlyChanges(config));
  const peers = [3, 4].map(idOf);
  repair.onRoundDue(peers, at(0));
  expect(asked(repair.onPiece(idOf(3), piece(upTo(6), true), at(10)))).toEqual([idOf(4)]);
  repair.forgetPeer(idOf(4));
  repair.onRepaired(new Map([[LOST, VERSION_MAX]]), at(18_000));
  const endMs = 18_000 + defaultAgentConfig.lostWriterRepairPauseMinMs;
  expect(asked(repair.onRoundDue(peers, at(endMs - 1)))).toEqual([]);
  expect(asked(repair.onRoundDue(peers, at(endMs)))).toEqual([idOf(3)]);
});

test("the first repairs follow each other quickly, and endless ones are slowed down", () => {
  const repair = new LostWriterRepair(incompleteMember([2, 3]).store, defaultAgentConfig, new EarlyChanges(config));
  const startsMs: number[] = [];
  for (let nowMs = 0; nowMs < 100_000; nowMs += 100) {
    if (repair.onRoundDue([idOf(3)], at(nowMs)).length === 0) continue;
    startsMs.push(nowMs);
    for (let n = 0; n < 10; n++) {
      const cursors = { after: n === 0 ? START : Uint8Array.of(n), next: Uint8Array.of(n + 1) };
      repair.onPiece(idOf(3), piece(upTo(6), true, cursors), at((nowMs += 100)));
    }
    repair.abandon(at(nowMs));
  }
  expect(startsMs.slice(0, 4)).toEqual([0, 2000, 4000, 6000]);
  expect(startsMs.filter((ms) => ms >= 50_000).length).toBeLessThanOrEqual(6);
});
