/** One member's copy, frame by frame: in which order changes are applied, and what it answers. */
import { type Change, hlcFromMs, must, type Now, originNode, Rng } from "@patina/base";
import { expect, test } from "vitest";
import { testAgentConfig } from "../config.ts";
import { Replica } from "./replica.ts";
import type { ReplicaEffect } from "./replica-effect.ts";
import { ModelDatabase } from "../testing/model-store.ts";

/** Limits that leave room for the whole backlog. */
const config = { ...testAgentConfig, gossip: { ...testAgentConfig.gossip, parkedBytesMax: 1 << 20 } };
const now: Now = { wallMs: 1_790_000_000_000, monotonicMs: 0 };

/** Changes of one node, of about `bytes` each. */
function written(node: number, count: number, bytes: number): Change[] {
  const database = new ModelDatabase(node);
  return Array.from({ length: count }, (_, n) => {
    const values = { id: `k${n}`, value: "x".repeat(bytes) };
    const [outcome] = database.commit([{ kind: "rows", rows: [{ table: "t", values }] }], now.wallMs);
    return must(outcome?.ok === true ? outcome.change : undefined, "a change");
  });
}

/** The changes come from the node that wrote them. */
function hear(replica: Replica, changes: readonly Change[]): ReplicaEffect[] {
  const from = originNode(must(changes[0], "a change").origin);
  return replica.onFrame(from, { kind: "changes", changes }, now);
}

test("raises the alarm for a clock far ahead once, whatever is applied meanwhile", () => {
  const replica = new Replica(new ModelDatabase(1), config, new Rng(1));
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
  const database = new ModelDatabase(1);
  const replica = new Replica(database, config, new Rng(1));
  const [flood, other] = [written(2, 4, config.applyBytesMax), written(3, 2, 10)];
  for (const changes of [flood, other.slice(0, 1), other.slice(1)]) hear(replica, changes);
  const [f, o] = [must(flood[0], "a change").origin, must(other[0], "a change").origin];
  expect(database.applied.map(({ origin }) => origin)).toEqual([f, o, o]);
  for (let turn = 1; turn < flood.length; turn++) replica.onWake({ kind: "apply" }, [], now);
  expect(database.applied.map(({ origin }) => origin)).toEqual([f, o, o, f, f, f]);
});
