/**
 * A member that is very far behind merges a peer's rows, in pieces and despite interruptions, and marks nothing as held
 * before the last piece.
 */
import { Ranges } from "@patina/base";
import { beforeEach, expect, test } from "vitest";
import { testAgentConfig as config } from "../config.ts";
import { expectEqual } from "../testing/expect-equal.ts";
import { ModelDatabase } from "../testing/model-store.ts";
import { Net } from "../testing/net.ts";

const FAR = config.gossip.snapshotFromVersions * 4;
let net: Net;
beforeEach(() => {
  net = new Net();
});

/** A store with `FAR` versions of 40 rows. */
function longLived(n: number): ModelDatabase {
  const database = new ModelDatabase(n);
  for (let i = 0; i < FAR; i++) {
    database.commit([{ kind: "rows", rows: [{ table: "t", values: { id: `k${i % 40}`, value: `v${i}` } }] }], 1);
  }
  return database;
}

const count = (kind: string): number => net.frames.filter(({ frame }) => frame.kind === kind).length;

test("a new member gets a snapshot, then continues with single versions", () => {
  const [a, b] = [net.add(1, longLived(1)), net.add(2)];
  net.run(5000);
  expectEqual(a.database, b.database);
  expect([count("piece") >= 40, b.database.applied.length]).toEqual([true, 0]);
  net.put(1, 1, "k1", "later");
  net.run(1000);
  expectEqual(a.database, b.database);
  const states = b.events.flatMap((it) => (it.kind === "merge" ? [it.state] : []));
  expect(states).toEqual(["begun", "done"]);
});

test("a member that lacks few enough versions gets no snapshot", () => {
  const database = new ModelDatabase(1);
  database.forget(database.origin, Ranges.of(1, config.gossip.snapshotFromVersions));
  net.add(1, database);
  net.add(2);
  net.run(5000);
  expect([count("piece"), count("empty") > 0]).toEqual([0, true]);
});

test("marks nothing as held before the last piece, and continues with another peer when the first falls silent", () => {
  const a = net.add(1, longLived(1));
  const c = net.add(3);
  net.run(10_000);
  expectEqual(a.database, c.database);
  net.frames.length = 0;
  let pieces = 0;
  let silent: string | undefined;
  net.loses = (from, { kind }) => {
    if (kind !== "piece") return false;
    silent ??= pieces++ === 20 ? from : undefined;
    return from === silent; // The peer falls silent after twenty pieces.
  };
  const b = net.add(2);
  for (let i = 0; i < 30; i++) {
    net.put(1, i, `k${(i * 7) % 45}`, `during ${i}`);
    net.run(20);
    if (silent === undefined) expect(b.database.holdings().get(a.database.origin)).toBeUndefined();
  }
  net.run(30_000);
  expect(silent).toBeDefined();
  expect(new Set(net.frames.flatMap(({ from, frame }) => (frame.kind === "piece" ? [from] : []))).size).toBe(2);
  expectEqual(a.database, b.database, c.database);
  expect(count("piece")).toBeLessThan(2 * 45); // The snapshot did not start over.
});

test("fetches versions written during the snapshot one by one, without a second snapshot", () => {
  const WRITES = 2 * config.gossip.snapshotFromVersions;
  const a = net.add(1, longLived(1));
  const b = net.add(2);
  const states = (): string[] => b.events.flatMap((it) => (it.kind === "merge" ? [it.state] : []));
  let written = 0;
  net.loses = (_, { kind }) => {
    if (kind === "piece") {
      for (let i = 0; i < 2 && written < WRITES; i++) net.put(1, ++written, `k${written % 40}`, `during ${written}`);
    }
    return kind === "changes" && states().length === 1; // No pushed change arrives meanwhile.
  };
  net.run(20_000);
  expect(written).toBe(WRITES);
  expectEqual(a.database, b.database);
  expect(states()).toEqual(["begun", "done"]);
});
