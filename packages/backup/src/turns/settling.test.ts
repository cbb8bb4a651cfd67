/** When a switched agent accepts writes. The explorer in ops/sim plays whole rollbacks, but only with this release. */
import { expect, test } from "vitest";
import { type PeerProgress, placeOf, sighted, TURN_LIMITS } from "./line.js";
import { advanceSettling, beginSettling, canCombine } from "./settling.js";

test.each<[PeerProgress, PeerProgress, boolean]>([
  ["combining", "exited", true],
  ["combining", "blocked", true],
  ["combining", "waiting", false],
  ["combining", "silent", false], // It may be serving its old lists behind a partition.
  ["switched", "exited", false], // An agent of 0.6.0 would hide the writes until the last agent is back.
])("with one peer %s and the last one %s, writes are accepted: %s", (second, last, acceptsWrites) => {
  const settling = advanceSettling(beginSettling(["b", "c"], 0), {
    nowMs: 0,
    place: placeOf("a", ["a", "b", "c"]),
    peers: { b: sighted(undefined, second, 0), c: sighted(undefined, last, 0) },
    caughtUp: new Set(["b"]),
    isCombining: true,
    isServing: true,
    writers: () => "nothing",
  });
  expect(settling.acceptsWrites).toBe(acceptsWrites);
});

test.each<[PeerProgress, PeerProgress | undefined, number, boolean]>([
  ["combining", "combining", 0, false],
  ["settled", "settled", 0, false],
  ["combining", undefined, 0, false], // The first poll has not ended.
  ["waiting", "combining", 0, true],
  ["combining", "silent", 0, true],
  ["combining", "blocked", 0, true],
  ["combining", "exited", 0, true],
  ["combining", "combining", TURN_LIMITS.catchUpMs, true],
])("with a joined peer %s and another one %s, the listeners open after %i ms: %s", (joined, other, nowMs, mayServe) => {
  const settling = advanceSettling(beginSettling(["b", "c"], 0), {
    nowMs,
    place: placeOf("a", ["a", "b", "c"]),
    peers: { b: sighted(undefined, joined, 0), ...(other && { c: sighted(undefined, other, 0) }) },
    caughtUp: new Set(["b"]),
    isCombining: true,
    isServing: false,
    writers: () => "nothing",
  });
  expect(settling.mayServe).toBe(mayServe);
  // Finishing would end the wait too.
  expect(settling).not.toMatchObject({ mayServe: false, isFinished: true });
});

test("lists are combined only in a single line that keeps the leased rows of its workers", () => {
  const restore = { agents: 4, keepLeased: true, hasKubernetesLease: false };
  const changes = [{}, { agents: 5 }, { keepLeased: false }, { hasKubernetesLease: true }];
  expect(changes.map((change) => canCombine({ ...restore, ...change }))).toEqual([true, false, false, false]);
});
