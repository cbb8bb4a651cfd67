/** Whose rows a member merges before it stops waiting for a lost writer. */
import { type Holdings, type Now, Ranges, VERSION_MAX } from "@patina/base";
import { expect, test } from "vitest";
import { testAgentConfig as config } from "../config.ts";
import { idOf, ModelDatabase, originOf } from "../testing/model-store.ts";
import { LostWriterRepair } from "./lost-writer-repair.ts";

const [LOST, LATER] = [originOf(9), 60_000];
const at = (monotonicMs: number): Now => ({ wallMs: 0, monotonicMs });
const upTo = (head: number): Holdings => new Map([[LOST, { head, gaps: Ranges.empty }]]);

/** Member 2 holds five versions of the lost writer, and its rows depend on more. */
function incomplete(enlisted: number[], reachable = enlisted.filter((n) => n !== 2), needed = 8) {
  const database = new ModelDatabase(2);
  database.apply([], [{ origin: LOST, versions: Ranges.of(1, 5) }], new Map([[LOST, needed]]));
  database.members = {
    ...database.members,
    roster: () => enlisted.map(idOf),
    copies: () => enlisted.map(originOf),
    evicted: () => [idOf(8)],
  };
  const repair = new LostWriterRepair(database, config);
  const next = (ms = LATER) => repair.advanceAndPickPeer(reachable.map(idOf), at(ms));
  expect(next(0)).toBeUndefined();
  /** Merges a peer that holds `head` versions and depends on `needs`. Returns how the repair ended, if it did. */
  const merge = (n: number, head: number, needs: number, more: [string, number][] = []) => {
    const senderAtStart = { holdings: upTo(head), dependencies: new Map([[LOST, needs], ...more]) };
    repair.onMerged(
      { peer: idOf(n), reason: "lost-writer", senderAtStart, hasRecovered: false, skippedVersions: new Map() },
      at(LATER),
    );
    next();
    return repair.takeResult()?.from;
  };
  return { database, repair, next, merge };
}

test("one complete member is preferred, and is enough", () => {
  const { repair, next, merge } = incomplete([1, 2, 3, 4]);
  repair.setPeerComplete(idOf(4), true);
  expect([next(config.lostAfterMs), merge(4, 5, 5)]).toEqual([idOf(4), "one"]);
});

test("a complete member is not enough if it lacks a version that arrived with the lost dependency during the repair", () => {
  const { database, repair, merge } = incomplete([1, 2, 3, 4]);
  database.apply([], [{ origin: originOf(3), versions: Ranges.of(1, 1) }], new Map([[LOST, 8]]));
  repair.noteRebuiltChanges();
  expect(merge(4, 5, 5)).toBeUndefined();
});

test("members that are incomplete, or lack a version held here, are enough only all together", () => {
  const { merge } = incomplete([1, 2, 3, 4]);
  expect([merge(1, 5, 8), merge(3, 4, 4), merge(4, 5, 8)]).toEqual([undefined, undefined, "all"]);
});

test("while an enlisted member is away, an incomplete peer is read once, and again when it has become complete", () => {
  const { repair, next, merge } = incomplete([1, 2, 3], [1]);
  expect([next(), merge(1, 5, 8), next()]).toEqual([idOf(1), undefined, undefined]);
  repair.setPeerComplete(idOf(1), true);
  expect([next(), merge(1, 5, 5)]).toEqual([idOf(1), "one"]);
});

test("a version that goes into quarantine during the repair does not make complete peers look incomplete", () => {
  const { database, merge } = incomplete([1, 2, 3]);
  database.quarantinedIn = (origin) => (origin === originOf(8) ? Ranges.of(1, 1) : Ranges.empty);
  expect(merge(1, 5, 5, [[originOf(8), 1]])).toBe("one");
});

test("without a complete member, later members wait their turn, and a silent peer is not chosen twice", () => {
  const { next } = incomplete([0, 1, 2]);
  expect(next(2 * config.lostWriterRepairEveryMs - 1)).toBeUndefined();
  expect([next(), next()]).toEqual([0, 1].map(idOf));
});

test("nothing is lost while a peer offers it, or an enlisted writer still owes versions", () => {
  const { database, repair, next } = incomplete([1, 2]);
  repair.postponeIfPeerCanSupply(upTo(6), at(LATER));
  expect([next(), next(2 * LATER)]).toEqual([undefined, idOf(1)]);
  database.apply([], [], new Map([[originOf(1), 1]]));
  expect(next(2 * LATER)).toBeUndefined();
  expect(incomplete([2, 9]).next()).toBeUndefined();
});

test("versions of an enlisted writer are lost once its own node cannot supply them", () => {
  const { repair, next, merge } = incomplete([1, 2, 9]);
  repair.setPeerComplete(idOf(1), true);
  repair.markLostIfWriterLacks(idOf(1), upTo(5));
  repair.markLostIfWriterLacks(idOf(9), upTo(8));
  expect([next(), next(2 * LATER)]).toEqual([undefined, undefined]);
  repair.markLostIfWriterLacks(idOf(9), upTo(5));
  expect([next(0), next(), merge(1, 5, 5)]).toEqual([undefined, idOf(1), "one"]);
});

test("a writer is awaited again when it offers its versions, or when later ones are needed", () => {
  const { database, repair, next } = incomplete([2, 9]);
  repair.markLostIfWriterLacks(idOf(9), upTo(5));
  repair.markLostIfWriterLacks(idOf(9), upTo(6));
  expect([next(0), next()]).toEqual([undefined, undefined]);
  repair.markLostIfWriterLacks(idOf(9), upTo(5));
  database.apply([], [], new Map([[LOST, 9]]));
  expect([next(0), next()]).toEqual([undefined, undefined]);
});

test("a loss that an earlier release has marked is repaired, even if its writer is enlisted", () => {
  expect(incomplete([2, 9], [9], VERSION_MAX).next()).toBe(idOf(9));
});

test("the last member needs no other rows, but a newcomer does not take itself for the last", () => {
  const [last, newcomer] = [incomplete([2]), incomplete([2])];
  newcomer.database.members = { ...newcomer.database.members, evicted: () => [] };
  for (const { next } of [last, newcomer]) next();
  expect([last.repair.takeResult(), newcomer.repair.takeResult()]).toEqual([
    { origins: [LOST], from: "all" },
    undefined,
  ]);
});
