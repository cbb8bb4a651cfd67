/** A few seeds and plans that run with every change. They must catch the bugs that `npm run mutants` plants. */
import { sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import type { Direction } from "../plan/fault.ts";
import { PERFECT_NETWORK, type Plan } from "../plan/plan.ts";
import { runSeed } from "./run-seed.ts";

const SEEDS = sized(4, 30);

test("the first seeds pass", () => {
  for (let seed = 1; seed <= SEEDS; seed++) expect(runSeed(seed).problems).toEqual([]);
});

test.each([10, 192, 33, 1028, 1807, 2234, 7715, 12143, 12724, 13521, 16691])(
  "seed %i, which once left a dependency open, passes",
  (seed) => {
    expect(runSeed(seed).problems).toEqual([]);
  },
);

test("a tombstone may expire at the age that another member reports for it (seed 282657717)", () => {
  expect(runSeed(282657717).problems).toEqual([]);
});

test.each([317, 972031])("members may go on waiting for versions that only a lost node held (seed %i)", (seed) => {
  const { problems, paths } = runSeed(seed);
  expect(problems).toEqual([]);
  expect(paths).toContain("rows waited for what a lost node alone held");
});

test("future-dated changes keep their dependencies, although their writer was taken for lost (seed 1995060046)", () => {
  expect(runSeed(1995060046).problems).toEqual([]);
});

test("a future-dated version that a merge has skipped never counts as held (seed 607088415)", () => {
  expect(runSeed(607088415).problems).toEqual([]);
});

test("members drop dependencies on a lost node's versions, even if all members have such dependencies", () => {
  const { problems, paths } = runSeed(1, { plan: lostWithEarlyChanges() });
  expect(problems).toEqual([]);
  expect(paths).toContain("what a lost node left owing was made up for");
});

/** The last changes of a node wait for the others' clocks. It is lost, and they restart, so no copy of those changes is left. */
function lostWithEarlyChanges(): Plan {
  const faults: Plan["faults"] = [
    { atMs: 3500, fault: { kind: "step-clock", node: 2, byMs: 1900 } },
    ...[0, 1, 2].map((node) => ({ atMs: 5000, fault: { kind: "crash", node } }) as const),
    ...[0, 1].map((node) => ({ atMs: 5100, fault: { kind: "restart", node } }) as const),
  ];
  const writing = { writes: 150, writesEndMs: 5000, broadcasts: false };
  return {
    ...parted(3),
    ...writing,
    classes: ["clock-step", "eviction", "minority-lost"],
    faults,
    lost: [2],
    faultsEndMs: 15_000,
  };
}

const isLeft = (node: number): boolean => node < 2;

/** Separates the first two nodes from the others for much longer than it takes to evict a dead node. */
function parted(nodes: number): Plan {
  const all = Array.from({ length: nodes * nodes }, (_, i): Direction => [Math.floor(i / nodes), i % nodes]);
  const cut = all.filter(([a, b]) => isLeft(a) !== isLeft(b));
  return {
    nodes,
    classes: ["long-partition", "eviction"],
    network: PERFECT_NETWORK,
    faults: [{ atMs: 1500, fault: { kind: "partition", cut } }],
    writes: 60,
    faultsEndMs: 10_000,
    clockOffsetsMs: Array.from({ length: nodes }, () => 0),
    clockDrifts: Array.from({ length: nodes }, () => 0),
    lost: [],
    evictAfterMs: 500,
    broadcasts: true,
    directMembersMax: 64,
  };
}

test.each([5, 6])(
  "a cluster of %i nodes becomes one again after a partition in which the sides evicted each other",
  (nodes) => {
    const { problems, paths } = runSeed(1, { plan: parted(nodes) });
    expect(problems).toEqual([]);
    expect(paths).toContain("a member was given up");
  },
);

test("an evicted member that holds more versions than a peer requests at a time is accepted again", () => {
  expect(runSeed(18530).problems).toEqual([]);
});

test("a cluster with evictions and an old copy of a disk converges", () => {
  expect(runSeed(23021).problems).toEqual([]);
});

/** The node starts, and then gets back an earlier disk and an earlier clock. At its next start, it can ask nobody for the time. */
function putBack(nodes: number): Plan {
  return {
    ...parted(nodes),
    classes: ["old-disk", "clock-step"],
    faults: [
      { atMs: 1000, fault: { kind: "copy-disk", node: 1 } },
      { atMs: 2000, fault: { kind: "leave", node: 1 } },
      { atMs: 2100, fault: { kind: "restart", node: 1 } },
      { atMs: 4000, fault: { kind: "restore-disk", node: 1 } },
      { atMs: 4000, fault: { kind: "step-clock", node: 1, byMs: -5000 } },
      {
        atMs: 5999,
        fault: { kind: "partition", cut: Array.from({ length: nodes }, (_, other) => [1, other] as const) },
      },
      { atMs: 6000, fault: { kind: "restart", node: 1 } },
      { atMs: 6001, fault: { kind: "heal" } },
    ],
  };
}

test("a member whose disk and clock were put back starts with a higher boot number than its last one", () => {
  const { problems, paths } = runSeed(1, { plan: putBack(4) });
  expect(problems).toEqual([]);
  expect(paths).toContain("a start was numbered below one that was gone");
});

/** A node loses its disk and starts from a checkpoint six seconds old. The others have forgotten deletions since. */
function beginsTooOld(nodes: number): Plan {
  return {
    ...parted(nodes),
    classes: ["lost-disk"],
    faults: [
      { atMs: 1500, fault: { kind: "copy-disk", node: 2 } },
      { atMs: 8000, fault: { kind: "lose-disk", node: 1, from: 2 } },
      { atMs: 8100, fault: { kind: "restart", node: 1 } },
    ],
    writes: 100,
    writesEndMs: 2500,
    evictAfterMs: undefined,
  };
}

test("a member that started from a checkpoint that is too old removes the deleted rows", () => {
  const results = [1, 2, 3, 4, 5, 6].map((seed) => runSeed(seed, { plan: beginsTooOld(4) }));
  expect(results.flatMap(({ problems }) => problems)).toEqual([]);
  expect(results.flatMap(({ paths }) => paths)).toContain("an outdated copy removed deleted rows");
});

/** The node returns with a stamp older than that of its own eviction, and learns of the eviction afterwards. */
function returnsBehind(nodes: number, behindMs: number): Plan {
  return {
    ...parted(nodes),
    faults: [
      { atMs: 1500, fault: { kind: "leave", node: 1 } },
      { atMs: 6500, fault: { kind: "restart", node: 1 } }, // An eviction takes a few rounds.
    ],
    clockOffsetsMs: Array.from({ length: nodes }, (_, node) => (node === 1 ? -behindMs : 0)),
  };
}

test.each([0, 2000])("an evicted member rejoins with its clock %i ms behind", (behindMs) => {
  const { problems, paths } = runSeed(1, { plan: returnsBehind(4, behindMs) });
  expect(problems).toEqual([]);
  expect(paths).toContain("a member was given up");
});

test("a node can return to a database whose versions the others never had, after it used another one", () => {
  expect(runSeed(1933).problems).toEqual([]);
});

test("a repair in a large cluster ends, though a change goes into quarantine after it began", () => {
  expect(runSeed(700117).problems).toEqual([]);
});

test("a disk that was copied right after it got a new id does not issue that id's versions twice", () => {
  expect(runSeed(1415).problems).toEqual([]);
});

/** Each node's wall clock runs at its own speed, and those of the nodes 0 and 1 happen to agree. */
function twoAgree(nodes: number, faults: Plan["faults"]): Plan {
  return {
    ...parted(nodes),
    classes: ["clock-drift", "lost-disk", "mass-restart"],
    clockDrifts: [8.9, 8.95, 6, 4, 2].slice(0, nodes),
    faults,
    writes: 0,
    evictAfterMs: undefined,
  };
}

const STARTS_EMPTY: Plan["faults"] = [
  { atMs: 8000, fault: { kind: "empty-disk", node: 0 } },
  { atMs: 9000, fault: { kind: "restart", node: 0 } },
];

test("a starting member takes its cluster's time, although one wrong clock agrees with its own (seed 930211)", () => {
  expect(runSeed(930211, { plan: twoAgree(4, STARTS_EMPTY) }).problems).toEqual([]);
});

test("two clocks of five confirm no time after all members have restarted (seed 930238)", () => {
  const faults = [2, 3, 4, 0, 1].flatMap((node, turn): Plan["faults"] => [
    { atMs: 8000, fault: { kind: node === 1 ? "empty-disk" : "crash", node } },
    { atMs: 9000 + 10 * turn, fault: { kind: "restart", node } },
  ]);
  expect(runSeed(930238, { plan: twoAgree(5, faults) }).problems).toEqual([]);
});

test("a cluster converges once the stamps fall due that two wrong clocks of three have confirmed", () => {
  expect(runSeed(930211, { plan: twoAgree(3, STARTS_EMPTY) }).problems).toEqual([]);
});

test("a member that was alone and ahead accepts the lower start of a peer whose clock is corrected too (seed 940211)", () => {
  const faults: Plan["faults"] = [
    ...[0, 2].map((node) => ({ atMs: 1000, fault: { kind: "leave", node } }) as const),
    { atMs: 2000, fault: { kind: "step-clock", node: 1, byMs: 500_000 } },
    { atMs: 2000, fault: { kind: "step-clock", node: 2, byMs: 520_000 } },
    { atMs: 4000, fault: { kind: "restart", node: 2 } },
  ];
  const plan: Plan = { ...parted(3), classes: ["clock-step", "leave"], faults, writes: 0, evictAfterMs: undefined };
  expect(runSeed(940211, { plan }).problems).toEqual([]);
});
