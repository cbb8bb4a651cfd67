/** What a member reports when another compares with it, and what its answers depend on. */
import { type Change, type Now, Ranges, Rng, VERSION_MAX } from "@patina/base";
import { decodeFrame, encodeFrame, type Frame } from "@patina/gossip";
import { expect, test } from "vitest";
import { testAgentConfig as config } from "../config.ts";
import type { ReplicaEffect } from "./replica-effect.ts";
import { Replica } from "./replica.ts";
import { idOf, ModelDatabase, originOf } from "../testing/model-store.ts";

const PEER = idOf(2);
const OTHER = originOf(3);
const NOW: Now = { wallMs: 1_790_000_000_000, monotonicMs: 0 };
const change = (version: number, more: Partial<Change> = {}): Change => ({
  origin: OTHER,
  version,
  hlc: 1n,
  body: new Uint8Array(3),
  ...more,
});

function frames(effects: readonly ReplicaEffect[]): Frame[] {
  return effects.flatMap((it) => (it.kind === "frame" ? [it.frame] : []));
}

function replica(change: (database: ModelDatabase) => void): Replica {
  const database = new ModelDatabase(1);
  change(database);
  return new Replica(database, config, new Rng(1));
}

/** The kinds of frames that answer a request for these changes and empty versions. */
function answer(changes: Change[], empty = Ranges.empty): string[] {
  const member = replica((database) => Object.assign(database, { extract: () => ({ changes, empty }) }));
  const wants = [{ origin: OTHER, versions: Ranges.of(1, 2) }];
  return frames(member.onFrame(PEER, { kind: "want", wants }, NOW)).map(({ kind }) => kind);
}

test.each([
  ["read back from rows", [change(1, { chain: 7n }), change(2)], Ranges.empty],
  ["known to be empty", [change(1, { chain: 7n })], Ranges.of(2, 2)],
])("an answer with a version %s announces the dependencies of all rows", (_, changes, empty) => {
  expect(answer(changes, empty)[0]).toBe("repairing");
});

/** A member whose six versions are empty, and which looks up two of them in a step. */
function slowReader(repairStepsMax: number) {
  const database = new ModelDatabase(1);
  const wants = [3, 4].map((n) => ({ origin: originOf(n), versions: Ranges.of(1, 3) }));
  database.apply([], wants, new Map());
  const member = new Replica(
    database,
    { ...config, gossip: { ...config.gossip, repairLookupsMax: 2, repairStepsMax } },
    new Rng(1),
  );
  const told = (effects: readonly ReplicaEffect[]): string[] =>
    frames(effects).flatMap((it) => {
      if (it.kind === "empty") return `${it.empties.reduce((sum, { versions }) => sum + versions.size, 0)} empty`;
      return it.kind === "repaired" ? `complete: ${it.isComplete}` : [];
    });
  const ask = () => told(member.onFrame(PEER, { kind: "want", wants }, NOW));
  return { database, member, ask, step: () => told(member.onWake({ kind: "answer" }, [], NOW)) };
}

test("a long answer is read in steps that all origins share, and costs the peer only one request", () => {
  const { ask, step } = slowReader(10);
  expect([ask(), step(), step(), step()]).toEqual([[], [], ["6 empty", "complete: true"], []]);
});

test("an answer ends after its last step, and a second request meanwhile gets only one", () => {
  const { ask, step } = slowReader(2);
  expect([ask(), ask(), step()]).toEqual([[], ["2 empty", "complete: false"], ["4 empty", "complete: false"]]);
});

test("what was read before a deletion was forgotten is not sent, since it may have the deleted row", () => {
  const { database, ask, step } = slowReader(10);
  expect([ask(), step()]).toEqual([[], []]);
  database.forgotten = new Map([[OTHER, 1]]);
  expect([step(), step()]).toEqual([["2 empty", "complete: false"], []]);
});

test("a peer that has gone gets no answer", () => {
  const { member, ask, step } = slowReader(2);
  ask();
  member.forgetPeer(PEER);
  expect(step()).toEqual([]);
});

/** Every other version, so that each is a span of its own. */
const scattered = (spans: number): Ranges =>
  Ranges.from(Array.from({ length: spans }, (_, i) => [2 * i + 1, 2 * i + 1] as const));

test("splits empty versions into frames that the decoder accepts, without omitting any", () => {
  const { spansMax } = config.gossip;
  const empty = scattered(2 * spansMax + 1);
  const member = replica((database) => Object.assign(database, { extract: () => ({ changes: [], empty }) }));
  const wants = [{ origin: OTHER, versions: empty }];
  const said = frames(member.onFrame(PEER, { kind: "want", wants }, NOW));
  const parts = said.flatMap((frame) => (frame.kind === "empty" ? frame.empties : []));
  expect(parts.map(({ versions }) => versions.spanCount)).toEqual([spansMax, spansMax, 1]);
  expect(Ranges.from(parts.flatMap(({ versions }) => [...versions.spans]))).toEqual(empty);
  for (const frame of said) expect(decodeFrame(encodeFrame(frame), config.gossip)).toEqual(frame);
});

test("requests and reports no more spans than the decoder accepts", () => {
  const { spansMax } = config.gossip;
  const held = [{ origin: OTHER, versions: scattered(2 * spansMax) }];
  const member = replica((database) => database.apply([], held, new Map()));
  const theirs = {
    kind: "holdings",
    holdings: new Map([[OTHER, { head: 4 * spansMax, gaps: Ranges.empty }]]),
    isReply: false,
    isDurable: true,
  } as const;
  const other = {
    kind: "sum",
    holdingsHash: "f".repeat(16),
    digest: "f".repeat(64),
    isReply: false,
    isDurable: true,
  } as const;
  const said = [other, theirs].flatMap((frame) => frames(member.onFrame(PEER, frame, NOW)));
  expect(new Set(said.map(({ kind }) => kind))).toEqual(new Set(["holdings", "want"]));
  for (const frame of said) expect(decodeFrame(encodeFrame(frame), config.gossip)).toEqual(frame);
});

test("does not request versions that are in the reorder buffer", () => {
  const member = replica(() => undefined);
  member.onFrame(PEER, { kind: "holdings", holdings: new Map(), isReply: true, isDurable: false }, NOW);
  member.onFrame(PEER, { kind: "heads", heads: new Map([[OTHER, 5]]) }, NOW);
  const asks = [
    member.onFrame(PEER, { kind: "changes", changes: [change(3)] }, NOW),
    member.onWake({ kind: "pull" }, [], { ...NOW, monotonicMs: config.gossip.pullAfterMs[0] ?? 0 }),
  ];
  const wanted = asks.map((effects) => frames(effects).flatMap((it) => (it.kind === "want" ? it.wants : [])));
  expect(wanted.map(([want]) => want?.versions.toString())).toEqual(["1-2", "4-5"]);
});

test("an answer with changes in their original form has no dependencies", () => {
  expect(answer([change(1, { chain: 7n }), change(2, { chain: 8n })])).toEqual(["changes", "repaired"]);
});

test.each([
  ["repairing", { kind: "repairing", dependencies: new Map([[originOf(1), 1]]) }],
  [
    "piece",
    {
      kind: "piece",
      number: 1,
      previous: 0,
      holdings: new Map(),
      dependencies: new Map([[originOf(1), 1]]),
      changes: [],
      after: new Uint8Array(),
      next: new Uint8Array(),
    },
  ],
  [
    "holdings",
    {
      kind: "holdings",
      holdings: new Map([[originOf(1), { head: 1, gaps: Ranges.empty }]]),
      isReply: true,
      isDurable: true,
    },
  ],
] satisfies [string, Frame][])(
  "issues versions under a new id after a %s frame with an own version that the database lacks",
  (_, frame) => {
    expect(replica(() => undefined).onFrame(PEER, frame, NOW)).toContainEqual(
      expect.objectContaining({ event: expect.objectContaining({ kind: "renewed", reason: "old-copy" }) as unknown }),
    );
  },
);

test("an unresolvable dependency on our own versions is not a lost version of ours", () => {
  const frame: Frame = { kind: "repairing", dependencies: new Map([[originOf(1), VERSION_MAX]]) };
  expect(replica(() => undefined).onFrame(PEER, frame, NOW)).toEqual([]);
});

test("tells a peer which of its own versions we still need", () => {
  const dependencies = new Map([
    [originOf(2), 7],
    [OTHER, 3],
  ]);
  const member = replica((database) => {
    database.dependencies = () => dependencies;
    Object.defineProperty(database, "isComplete", { value: false });
  });
  const report = { kind: "holdings", holdings: new Map(), isReply: true, isDurable: true } as const;
  expect(frames(member.onFrame(PEER, report, NOW))).toEqual([
    { kind: "repairing", dependencies: new Map([[originOf(2), 7]]) },
  ]);
});

test.each([
  [true, true, true],
  [true, false, false],
  [false, true, false],
])("durable %s, complete %s: reports its versions as durable: %s", (isDurable, isComplete, expected) => {
  const member = replica((database) =>
    Object.defineProperties(database, { isDurable: { value: isDurable }, isComplete: { value: isComplete } }),
  );
  const sum: Frame = {
    kind: "sum",
    holdingsHash: "1".repeat(16),
    digest: "0".repeat(64),
    isReply: false,
    isDurable: true,
  };
  expect(frames(member.onFrame(PEER, sum, NOW))).toMatchObject([{ kind: "holdings", isDurable: expected }]);
  expect(frames(member.compareWith(PEER, NOW))).toMatchObject([{ kind: "sum", isDurable: expected }]);
});
