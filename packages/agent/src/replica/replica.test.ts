/** One member's copy, frame by frame: in which order changes are applied, and what it answers. */
import { type Change, hlcFromMs, type Holdings, must, type Now, originNode, Ranges, Rng } from "@patina/base";
import { NO_CURSOR } from "@patina/gossip";
import { expect, test } from "vitest";
import { testAgentConfig } from "../config.js";
import { Replica } from "./replica.js";
import type { ReplicaEffect } from "./replica-effect.js";
import { idOf, ModelStore, originOf } from "../testing/model-store.js";

/** Limits that leave room for the whole backlog. */
const config = { ...testAgentConfig, gossip: { ...testAgentConfig.gossip, parkedBytesMax: 1 << 20 } };
const now: Now = { wallMs: 1_790_000_000_000, monotonicMs: 0 };

/** Changes of one node, of about `bytes` each. */
function written(node: number, count: number, bytes: number): Change[] {
  const store = new ModelStore(node);
  return Array.from({ length: count }, (_, n) => {
    const values = { id: `k${n}`, value: "x".repeat(bytes) };
    const [outcome] = store.commit([{ kind: "rows", rows: [{ table: "t", values }] }], now.wallMs);
    return must(outcome?.ok === true ? outcome.change : undefined, "a change");
  });
}

/** The changes come from the node that wrote them. It must report what it holds first, or they would be ignored. */
function hear(replica: Replica, changes: readonly Change[]): ReplicaEffect[] {
  const from = originNode(must(changes[0], "a change").origin);
  replica.onFrame(from, { kind: "holdings", holdings: new Map(), isReply: true, isDurable: false }, now);
  return replica.onFrame(from, { kind: "changes", changes }, now);
}

test("raises the alarm for a clock far ahead once, whatever is applied meanwhile", () => {
  const replica = new Replica(new ModelStore(1), config, new Rng(1));
  const alarms: ReplicaEffect[] = [];
  const note = (effects: readonly ReplicaEffect[]): void => {
    alarms.push(...effects.filter((it) => it.kind === "event" && it.event.kind === "clock-ahead"));
  };
  const [fine, ahead] = written(4, 2, 10) as [Change, Change];
  note(hear(replica, [fine, { ...ahead, hlc: hlcFromMs(now.wallMs + 3_600_000) }]));
  note(hear(replica, written(2, 4, config.applyBytesMax)));
  for (const change of written(3, 2, 10)) {
    note(hear(replica, [change]));
    note(replica.onWake({ kind: "apply" }, [], now));
  }
  expect(alarms.length).toBe(1);
});

test("applies another origin's changes at once while it works off a backlog in slices", () => {
  const store = new ModelStore(1);
  const replica = new Replica(store, config, new Rng(1));
  const [flood, other] = [written(2, 4, config.applyBytesMax), written(3, 2, 10)];
  for (const changes of [flood, other.slice(0, 1), other.slice(1)]) hear(replica, changes);
  const [f, o] = [must(flood[0], "a change").origin, must(other[0], "a change").origin];
  expect(store.applied.map(({ origin }) => origin)).toEqual([f, o, o]);
  for (let turn = 1; turn < flood.length; turn++) replica.onWake({ kind: "apply" }, [], now);
  expect(store.applied.map(({ origin }) => origin)).toEqual([f, o, o, f, f, f]);
});

test("repeats an eviction that a reused version number has hidden from its node", () => {
  const store = new ModelStore(1);
  const row = { table: "t", values: { id: "evicted", value: "again" } };
  store.members = { ...store.members, isNodeEvicted: (node) => node === idOf(2), repeatEviction: () => row };
  const replica = new Replica(store, config, new Rng(1));
  const says = (holdings: Holdings): ReplicaEffect[] =>
    replica.onFrame(idOf(2), { kind: "holdings", holdings, isReply: true, isDurable: true }, now);
  const [outcome] = store.commit([{ kind: "rows", rows: [{ table: "t", values: { id: "k" } }] }], now.wallMs);
  expect(outcome?.ok).toBe(true);
  says(new Map()); // The evicted node can still receive its eviction.
  expect(store.rows.has("evicted")).toBe(false);
  says(store.holdings());
  expect(store.rows.has("evicted")).toBe(true);
});

test("a new copy takes only snapshots from a peer of a release that sends rows with forgotten deletions", () => {
  const store = new ModelStore(1);
  const replica = new Replica(store, config, new Rng(1));
  const changes = written(2, 2, 10);
  const held = new Map([[originOf(2), { head: 2, gaps: Ranges.empty }]]);
  const says = (frame: Parameters<Replica["onFrame"]>[1]): ReplicaEffect[] => replica.onFrame(idOf(2), frame, now);
  const kinds = (effects: readonly ReplicaEffect[]): string[] =>
    effects.flatMap((it) => (it.kind === "frame" ? [it.frame.kind] : []));
  const holdings = { kind: "holdings", holdings: held, isReply: true, isDurable: true } as const;
  expect(kinds(says(holdings))).toEqual(["want"]);
  says({ kind: "forgotten", heads: new Map([[originOf(2), 1]]), copy: undefined }); // No `horizon` frame came first.
  says({ kind: "changes", changes });
  expect(store.applied).toEqual([]);
  expect(kinds(says(holdings))).toEqual(["snapshot-want"]);
});

test("a copy from a checkpoint sends only its own versions until it would know that it is too old", () => {
  const store = new ModelStore(1);
  store.isFromCheckpoint = true;
  store.apply(written(2, 1, 10), [], new Map());
  store.commit([{ kind: "rows", rows: [{ table: "t", values: { id: "own" } }] }], now.wallMs);
  const replica = new Replica(store, config, new Rng(1));
  const [other, own] = [originOf(2), store.origin];
  const wants = [other, own].map((origin) => ({ origin, versions: Ranges.of(1, 1) }));
  const toldAt = (monotonicMs: number): string[] => {
    const at = { ...now, monotonicMs };
    const told = replica.onFrame(idOf(3), { kind: "want", wants }, at);
    const rows = replica.onFrame(idOf(3), { kind: "snapshot-want", after: NO_CURSOR }, at);
    return [...told, ...rows].flatMap((it) =>
      it.kind === "frame" && "changes" in it.frame ? it.frame.changes.map(({ origin }) => origin) : [],
    );
  };
  replica.start(now);
  expect(toldAt(config.silentAfterCheckpointMs - 1)).toEqual([own]);
  expect(new Set(toldAt(config.silentAfterCheckpointMs))).toEqual(new Set([other, own]));
  store.deletions.noteCaughtUp();
  expect(new Set(toldAt(0))).toEqual(new Set([other, own]));
});
