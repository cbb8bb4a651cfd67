/** When a switched agent accepts writes. The explorer in ops/sim plays whole rollbacks, but only with this release. */
import { expect, test } from "vitest";
import { type PeerProgress, placeOf, sighted, type Sighting, type Sightings, stands, TURN_LIMITS } from "./line.ts";
import { advanceSettling, beginSettling, canCombine, type SettlingFacts } from "./settling.ts";

const seen = (progress: PeerProgress): Sighting => sighted(undefined, progress, 0);

test.each<[PeerProgress, PeerProgress, boolean]>([
  ["combining", "exited", true],
  ["combining", "blocked", true],
  ["combining", "waiting", false],
  ["combining", "silent", false], // It may be serving its old lists behind a partition.
  ["switched", "exited", false], // An agent of 0.6.0 would hide the writes until the last agent is back.
  ["blocked", "exited", false], // It has no lender until the last agent is back.
  ["unconfirmed", "exited", false],
])("with one peer %s and the last one %s, writes are accepted: %s", (second, last, acceptsWrites) => {
  const settling = advanceSettling(beginSettling(["b", "c"], 0), {
    nowMs: 0,
    place: placeOf("a", ["a", "b", "c"]),
    peers: { b: seen(second), c: seen(last) },
    caughtUp: new Set(stands(seen(second), "back") ? ["b"] : []),
    isCombining: true,
    isServing: true,
    writers: () => "nothing",
  });
  expect(settling.acceptsWrites).toBe(acceptsWrites);
});

/** Whether an agent that has caught up with none of its peers opens its listeners. */
function mayServeBeside(peers: Sightings, changes: Partial<SettlingFacts> = {}): boolean {
  const { mayServe, isFinished } = advanceSettling(beginSettling(["b", "c"], 0), {
    nowMs: 0,
    place: placeOf("a", ["a", "b", "c"]),
    peers,
    caughtUp: new Set(),
    isCombining: true,
    isServing: false,
    writers: () => "nothing",
    ...changes,
  });
  return mayServe || isFinished;
}

test.each<[PeerProgress, PeerProgress, boolean]>([
  ["combining", "combining", false],
  ["combining", "silent", false],
  ["settled", "settled", false],
  ["settled", "waiting", false],
  ["combining", "waiting", true],
  ["exited", "silent", true],
  ["blocked", "blocked", true],
])("with one peer %s and the other %s, an agent serves before it has caught up: %s", (b, c, mayServe) => {
  expect(mayServeBeside({ b: seen(b), c: seen(c) })).toBe(mayServe);
});

test("an agent serves only once it has polled each peer since its restart", () => {
  const remembered = { ...seen("silent"), isFromLastProcess: true };
  expect(mayServeBeside({ b: seen("exited") })).toBe(false);
  expect(mayServeBeside({ b: seen("exited"), c: remembered })).toBe(false);
  expect(mayServeBeside({ b: seen("exited"), c: sighted(remembered, "silent", 0) })).toBe(true);
});

test("the wait ends with the catching up or its limit, and does not apply unless writes resume early", () => {
  const peers = { b: seen("combining"), c: seen("combining") };
  const changes: Partial<SettlingFacts>[] = [
    { caughtUp: new Set(["b"]) },
    { caughtUp: new Set(["b", "c"]) },
    { nowMs: TURN_LIMITS.catchUpMs },
    { isCombining: false },
  ];
  expect(changes.map((it) => mayServeBeside(peers, it))).toEqual([false, true, true, true]);
});

test("lists are combined only in a single line that keeps the leased rows of its workers", () => {
  const restore = { agents: 4, keepLeased: true, hasKubernetesLease: false };
  const changes = [{}, { agents: 5 }, { keepLeased: false }, { hasKubernetesLease: true }];
  expect(changes.map((change) => canCombine({ ...restore, ...change }))).toEqual([true, false, false, false]);
});
