/** Whole agents with a model store on a virtual network: convergence, limits, and failures. */
import { AppError, Ranges, Rng, type Write } from "@patina/base";
import { beforeEach, describe, expect, test } from "vitest";
import { Agent } from "./agent.ts";
import { defaultAgentConfig, testAgentConfig as config } from "./config.ts";
import { expectEqual } from "./testing/expect-equal.ts";
import { cluster, idOf, ModelDatabase } from "./testing/model-store.ts";
import { Net } from "./testing/net.ts";

let net: Net;
beforeEach(() => {
  net = new Net();
});

describe("a cluster", () => {
  test("broadcasts a write to every member at once, and answers each ticket once", () => {
    const hosts = [net.add(1), net.add(2), net.add(3)];
    net.run(5000);
    net.frames.length = 0;
    for (let i = 0; i < 20; i++) net.put((i % 3) + 1, i, `k${i % 7}`, `v${i}`);
    net.run(100);
    expectEqual(...hosts.map(({ database }) => database));
    expect(hosts[0]?.database.rows.size).toBe(7);
    for (let i = 0; i < 20; i++) expect(hosts[i % 3]?.outcomes.get(i)?.map(({ ok }) => ok)).toEqual([true]);
    expect(hosts.flatMap(({ events }) => events).filter(({ kind }) => kind === "divergence")).toEqual([]);
  });

  test("converges by anti-entropy alone, in both directions and beyond every limit, and then is quiet", () => {
    net.loses = (_, { kind }) => kind === "changes"; // No broadcast arrives.
    const hosts = [net.add(1), net.add(2), net.add(3)];
    net.run(3000);
    for (let i = 0; i < 120; i++) net.put((i % 3) + 1, i, `k${i}`, "x".repeat(100));
    net.run(200);
    net.loses = () => false;
    net.run(60_000);
    expectEqual(...hosts.map(({ database }) => database));
    expect(hosts[0]?.database.rows.size).toBe(120);
    net.frames.length = 0;
    net.run(10_000);
    expect(new Set(net.frames.map(({ frame }) => frame.kind))).toEqual(new Set(["sum", "mark-want", "mark"]));
    expect(hosts.every(({ agent }) => agent.hasSynced && agent.parkedBytes === 0)).toBe(true);
  });

  test("converges although frames of every kind are lost", () => {
    const rng = new Rng(9);
    net.loses = () => rng.chance(0.3);
    const hosts = [net.add(1), net.add(2), net.add(3)];
    for (let i = 0; i < 60; i++) {
      net.put((i % 3) + 1, i, `k${i % 11}`, `v${i}`);
      net.run(50);
    }
    net.run(120_000);
    expectEqual(...hosts.map(({ database }) => database));
  });

  test("catches up with a long history of overwritten versions without reading it twice", () => {
    net.config = { ...config, gossip: { ...config.gossip, snapshotFromVersions: 1000 } };
    const old = new ModelDatabase(1);
    old.forget(old.origin, Ranges.of(1, 40));
    const [a, b] = [net.add(1, old), net.add(2)];
    net.put(1, 1, "k", "v");
    net.run(30_000);
    expectEqual(a.database, b.database);
    expect(b.database.applied.map(({ version }) => version)).toEqual([41]);
  });

  test("keeps requests and answers within their limits, however much is missing", () => {
    net.config = { ...config, gossip: { ...config.gossip, snapshotFromVersions: 1000 } };
    const old = new ModelDatabase(1);
    old.forget(old.origin, Ranges.of(1, 500));
    net.add(1, old);
    net.add(2);
    net.loses = (_, { kind }) => kind === "want";
    net.run(5000);
    net.put(1, 1, "k", "v"); // Node 2 first hears of version 501, and at once requests all versions before it.
    net.run(100);
    expect(net.frames.some(({ frame }) => frame.kind === "want")).toBe(true);
    net.loses = () => false;
    net.run(60_000);
    const sizes = net.frames.flatMap(({ frame }) => {
      const items = frame.kind === "want" ? frame.wants : frame.kind === "empty" ? frame.empties : [];
      return items.length === 0 ? [] : [items.reduce((sum, { versions }) => sum + versions.size, 0)];
    });
    expect(sizes.length).toBeGreaterThan(100);
    expect(Math.max(...sizes)).toBeLessThanOrEqual(config.gossip.wantVersionsMax);
  });

  test("transfers each change once when a writer exceeds its push limit and answers are slow", () => {
    const gossip = {
      ...defaultAgentConfig.gossip,
      originBytesPerSecond: 1,
      originBurstBytes: 1,
      repairBytesMax: 2 << 10,
    };
    net.config = { ...config, gossip };
    net.frameMs = 150;
    const [a, b] = [net.add(1), net.add(2)];
    net.run(5000);
    for (let i = 1; i <= 400; i++) {
      net.put(1, i, `k${i}`, "x".repeat(100));
      net.run(10);
    }
    for (let s = 0; s < 600 && b.database.digest() !== a.database.digest(); s++) net.run(1000);
    expect(b.database.digest()).toBe(a.database.digest());
    const came = net.frames.flatMap(({ frame }) => (frame.kind === "changes" ? frame.changes : []));
    expect(came.map(({ version }) => version).sort((x, y) => x - y)).toEqual(
      Array.from({ length: 400 }, (_, i) => i + 1),
    );
  });

  test("stops broadcasting to a peer with a full queue, and compares with it once the queue is empty", () => {
    net.config = { ...config, gossip: { ...config.gossip, originBurstBytes: 1 << 20 } };
    const [a, b] = [net.add(1), net.add(2)];
    net.run(5000);
    net.stuck = "10.0.0.1:1";
    net.frames.length = 0;
    const size = config.laneBytesMax.own / 8;
    for (let i = 0; i < 20; i++) {
      net.put(1, i, `k${i}`, "x".repeat(size));
      net.run(20);
    }
    const sent = net.frames.filter(({ from, frame }) => from === "10.0.0.1:1" && frame.kind === "changes");
    expect(sent.length).toBeLessThanOrEqual(9);
    expect(a.events.some((it) => it.kind === "peer-lagging" && it.peer === idOf(2))).toBe(true);
    net.stuck = undefined;
    net.frames.length = 0;
    const stream = a.agent.reachable().length === 1 ? "out-1" : "";
    net.give("10.0.0.1:1", { kind: "stream-flushed", stream, bytes: 1 << 20 });
    net.run(60); // The queue leaves in steps of one window.
    expect(net.frames.map(({ from, frame }) => `${from} ${frame.kind}`)).toContain("10.0.0.1:1 sum");
    net.run(30_000);
    expectEqual(a.database, b.database);
  });

  test("an agent with an old copy of its disk writes under a new id, and recovers its lost versions", () => {
    const [disk, newDbId] = [new ModelDatabase(1).disk(), (): string => "1".repeat(16)];
    const [a, b] = [net.add(1, new ModelDatabase(1, { disk, newDbId })), net.add(2)];
    const { origin } = a.database;
    b.database.forget(origin, Ranges.of(1, 30)); // Node 1's disk was restored from an old copy.
    net.run(20_000);
    net.put(1, 1, "k", "v");
    net.run(10_000);
    expect(a.events).toContainEqual({ kind: "renewed", reason: "old-copy", origin: idOf(1) + "1".repeat(16) });
    expect([a.database.holdings().get(origin)?.head, a.database.holdings().get(a.database.origin)?.head]).toEqual([
      30, 1,
    ]);
    expectEqual(a.database, b.database);
    expect(net.frames.length).toBeLessThan(500);
  });
});

test("sends scattered overwritten versions in frames that the decoder accepts", () => {
  const database = new ModelDatabase(1);
  const { spansMax } = config.gossip;
  const versions = 6 * spansMax;
  for (let version = 1; version <= versions; version++) {
    if (version % 2 === 0) database.forget(database.origin, Ranges.of(version, version));
    else database.commit([{ kind: "rows", rows: [{ table: "t", values: { id: `k${version}`, value: "once" } }] }], 1);
  }
  const [a, b] = [net.add(1, database), net.add(2)];
  net.run(10_000);
  expectEqual(a.database, b.database);
  const empties = net.frames.flatMap(({ frame }) => (frame.kind === "empty" ? frame.empties : []));
  expect(empties.reduce((sum, it) => sum + it.versions.spanCount, 0)).toBeGreaterThan(spansMax);
  expect([...a.events, ...b.events].filter(({ kind }) => kind === "refused")).toEqual([]);
});

test("a member that starts in a busy cluster catches up, though it never holds the same as a peer", () => {
  const net = new Net();
  const [a] = [net.add(1), net.add(2)];
  for (let i = 0; i < 50; i++) net.put(1, i, `k${i}`, "old");
  net.run(1000);
  let writes = 50;
  // A peer writes again before the new member's sum arrives. Sums between other members are lost.
  net.loses = (from, { kind }) => {
    if (kind === "sum") net.put(1, writes++, `k${writes % 50}`, `${writes}`);
    return kind === "sum" && from !== "10.0.0.3:1";
  };
  const late = net.add(3);
  net.run(50);
  expect([late.agent.hasSynced, late.database.holdings().size]).toEqual([false, 0]);
  net.run(10_000);
  expect(late.agent.hasSynced).toBe(true);
  net.loses = () => false;
  net.run(5000);
  expectEqual(a.database, late.database);
});

test("a member that knows a live peer but has no stream to it never reports itself as synced", () => {
  const agent = new Agent({
    cluster,
    self: { nodeId: idOf(1), boot: 1, address: "10.0.0.1:1" },
    seeds: ["10.0.0.2:1"],
    database: new ModelDatabase(1),
    config,
    rng: new Rng(1),
  });
  const now = { wallMs: 1_790_000_000_000, monotonicMs: 0 };
  const wake = (): void => void agent.handle({ kind: "wake", timer: { kind: "alone" } }, now);
  const member = { nodeId: idOf(2), boot: 1, incarnation: 0, address: "10.0.0.2:1", meta: { api: "" } };
  agent.handle({ kind: "start" }, now);
  agent.handle({ kind: "member", member: { ...member, state: "alive" }, previous: undefined }, now);
  wake();
  expect(agent.hasSynced).toBe(false);
  agent.handle({ kind: "member", member: { ...member, state: "dead" }, previous: "alive" }, now);
  wake();
  expect(agent.hasSynced).toBe(true); // Now there is no live peer.
});

describe("when the store fails", () => {
  const failure = new AppError("store-failed", "disk full");

  test("answers writes with the error, sends nothing, and tells the driver to stop", () => {
    const a = net.add(1);
    net.add(2);
    net.run(5000);
    a.database.failure = failure;
    net.frames.length = 0;
    net.put(1, 7, "k", "v");
    net.run(1);
    expect(a.outcomes.get(7)).toEqual([{ ok: false, error: failure }]);
    expect(a.events).toContainEqual({ kind: "store-failed", error: failure });
    expect(net.frames.filter(({ frame }) => frame.kind === "changes")).toEqual([]);
  });

  test("does not mark remote changes as held, and fetches them again later", () => {
    const [a, b] = [net.add(1), net.add(2)];
    net.run(5000);
    b.database.failure = failure;
    net.put(1, 1, "k", "v");
    net.run(100);
    expect(b.events).toContainEqual({ kind: "store-failed", error: failure });
    expect([b.database.holdings().size, b.agent.parkedBytes]).toEqual([0, 0]);
    b.database.failure = undefined;
    net.run(30_000);
    expectEqual(a.database, b.database);
    expect(b.database.rows.size).toBe(1);
  });

  test("reports a failed write to its own ticket only", () => {
    const a = net.add(1);
    const good = (value: string): Write => ({ kind: "rows", rows: [{ table: "t", values: { id: "k", value } }] });
    const bad: Write = { kind: "statements", statements: [] };
    const writes = [good("v"), bad, good("w")].map((write, ticket) => ({ ticket, write }));
    net.give("10.0.0.1:1", { kind: "write", writes });
    net.run(1);
    expect([0, 1, 2].map((ticket) => a.outcomes.get(ticket)?.map(({ ok }) => ok))).toEqual([[true], [false], [true]]);
    expect(a.database.holdings().get(a.database.origin)?.head).toBe(2);
  });
});

test("keeps finding stable versions while one member writes all the time", () => {
  const net = new Net();
  const hosts = [1, 2, 3].map((n) =>
    net.add(n, new ModelDatabase(n, { isEnlisting: true, newDbId: () => "0".repeat(16) })),
  );
  // The others fall behind and merge again and again, which pauses forgetting but must not end it.
  for (let i = 0; i < 6000; i++) {
    net.put(1, i, `k${i % 50}`, `v${i}`);
    net.run(5);
  }
  expect(Math.min(...hosts.map(({ database }) => database.stable.length))).toBeGreaterThan(2);
});

test("an agent compares with fit members, and also with unfit ones while it lacks lost data", () => {
  const [a, , unfit] = [net.add(1), net.add(2), net.add(3)];
  net.run(5000);
  net.give("10.0.0.3:1", { kind: "lag", lagMs: 10_000 }); // It tells the others, and they do not rely on it.
  net.run(5000);
  const comparedWith = (): Set<string> => {
    net.frames.length = 0;
    net.run(20_000);
    const asked = net.frames.filter(
      ({ from, frame }) => from === "10.0.0.1:1" && frame.kind === "sum" && !frame.isReply,
    );
    return new Set(asked.map(({ to }) => to));
  };
  expect(comparedWith()).toEqual(new Set(["10.0.0.2:1"]));
  a.database.join([], new Map([[unfit.database.origin, 100]])); // Nobody has these versions.
  expect(comparedWith()).toEqual(new Set(["10.0.0.2:1", "10.0.0.3:1"]));
});

test("reports members with the same versions but different digests as divergence", () => {
  const [a, b] = [net.add(1), net.add(2)];
  net.put(1, 1, "k", "v");
  net.run(10_000);
  b.database.damage("k", "flipped");
  net.run(10_000);
  expect([...a.events, ...b.events].some(({ kind }) => kind === "divergence")).toBe(true);
});

test("does not report divergence for a member with a change in quarantine", () => {
  const [a, b] = [net.add(1), net.add(2)];
  b.database.isQuarantining = true;
  net.put(1, 1, "k", "v");
  net.run(10_000);
  b.database.damage("k", "not applied");
  net.run(10_000);
  expect([...a.events, ...b.events].filter(({ kind }) => kind === "divergence")).toEqual([]);
  expect(b.agent.hasSynced).toBe(true);
});

test("an agent on an overloaded host starts its rounds less often, until the load has passed", () => {
  const self = { nodeId: idOf(1), boot: 1, address: "10.0.0.1:1" };
  const agent = new Agent({ cluster, self, seeds: [], database: new ModelDatabase(1), config, rng: new Rng(1) });
  const now = { monotonicMs: 0, wallMs: 0 };
  agent.handle({ kind: "start" }, now);
  for (const factor of [8, 1]) {
    agent.handle({ kind: "slowdown", factor }, now);
    const effects = agent.handle({ kind: "wake", timer: { kind: "sync" } }, now);
    const [afterMs] = effects.flatMap((it) => (it.kind === "wake" && it.timer.kind === "sync" ? it.afterMs : []));
    expect(afterMs).toBeGreaterThanOrEqual(factor * config.gossip.syncIntervalMinMs);
    expect(afterMs).toBeLessThanOrEqual(factor * config.gossip.syncIntervalMaxMs);
  }
});
