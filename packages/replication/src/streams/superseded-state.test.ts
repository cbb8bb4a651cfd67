/** Two processes with one node id: the older one finds out by itself, and no other process takes itself for a copy. */
import { must, Rng } from "@patina/base";
import { encodeFrame, type Frame, PROTOCOL } from "@patina/gossip";
import { describe, expect, test } from "vitest";
import { Agent } from "../agent.ts";
import { testAgentConfig as config } from "../config.ts";
import { SupersededState } from "./superseded-state.ts";
import type { AgentEvent } from "../protocol.ts";
import { cluster, idOf, ModelDatabase } from "../testing/model-store.ts";
import { type Host, Net, WALL_MS } from "../testing/net.ts";

const LONG_MS = 60_000;
const told = ({ events }: Host, kind: AgentEvent["kind"]): AgentEvent[] => events.filter((it) => it.kind === kind);

describe("reports of a later start of this node", () => {
  const now = (monotonicMs: number) => ({ monotonicMs, wallMs: WALL_MS });
  const self = { boot: 100, address: "b:1" };

  test("supersede this process if the later one is still running after the delay", () => {
    const own = new SupersededState(self, config);
    const later = { boot: 200, address: "c:1" };
    expect(own.onLaterProcessReported(later, true, now(0))).toEqual([]);
    expect(own.onLaterProcessReported(later, true, now(config.supersededAfterMs - 1))).toEqual([]);
    expect(own.supersededBy).toBe(undefined);
    expect(own.onLaterProcessReported(later, true, now(config.supersededAfterMs))).toEqual([
      { kind: "doubled", ...later },
    ]);
    expect(own.onLaterProcessReported(later, true, now(LONG_MS))).toEqual([]); // The event is raised once.
    expect(own.supersededBy).toEqual(later);
  });

  test("make it restart with a higher boot number if the later one is gone", () => {
    const own = new SupersededState(self, config);
    expect(own.onLaterProcessReported({ boot: 200, address: "c:1" }, false, now(0))).toEqual([
      { kind: "outlived", boot: 200 },
    ]);
  });

  test("are ignored for this start, earlier starts, and starts in the future", () => {
    const own = new SupersededState(self, config);
    const ahead = { boot: WALL_MS + config.membership.bootAheadMs + 1, address: "c:1" };
    for (const start of [self, { boot: 99, address: "c:1" }, { boot: 100, address: "a:1" }, ahead]) {
      for (const isThere of [true, false]) {
        for (const atMs of [0, LONG_MS]) expect(own.onLaterProcessReported(start, isThere, now(atMs))).toEqual([]);
      }
    }
    expect(own.supersededBy).toBe(undefined);
  });
});

describe("a copied node", () => {
  /** Three members. The third one's directory is copied, and the copy runs as the fourth host. */
  function doubled(boot: { original: number; copy: number }, isSealed: boolean): [Net, Host, Host, Host[]] {
    const net = new Net();
    const others = [net.add(1), net.add(2)];
    const original = net.add(3, undefined, undefined, { boot: boot.original });
    net.run(5000);
    const copy = net.add(4, undefined, undefined, { as: 3, boot: boot.copy });
    // Sealing drops datagrams of the older start once the later one was heard.
    const older = boot.original < boot.copy ? "10.0.0.3:1" : "10.0.0.4:1";
    net.losesDatagram = (from) => isSealed && from === older;
    return [net, original, copy, others];
  }

  test.each([true, false])(
    "learns that a later process has superseded it, and only it does (sealed: %s)",
    (isSealed) => {
      const [net, original, copy, others] = doubled({ original: 100, copy: 200 }, isSealed);
      net.run(LONG_MS);
      expect(original.agent.supersededBy).toEqual({ boot: 200, address: "10.0.0.4:1" });
      expect([told(original, "doubled").length, original.agent.hasSynced]).toEqual([1, false]);
      for (const host of [copy, ...others])
        expect([host.agent.supersededBy, told(host, "outlived")]).toEqual([undefined, []]);
      expect(copy.agent.hasSynced).toBe(true);
      for (const host of others) expect(host.agent.members().map(({ state }) => state)).toEqual(["alive", "alive"]);
    },
  );

  test.each([true, false])("is superseded as well if the copy has the lower boot number (sealed: %s)", (isSealed) => {
    const [net, original, copy] = doubled({ original: 200, copy: 100 }, isSealed);
    net.run(LONG_MS);
    expect(copy.agent.supersededBy).toEqual({ boot: 200, address: "10.0.0.3:1" });
    expect([original.agent.supersededBy, told(original, "outlived")]).toEqual([undefined, []]);
    expect(copy.agent.hasSynced).toBe(false); // Its data is as old as the copy.
  });

  test.each([true, false])("takes over again once the later process is gone (sealed: %s)", (isSealed) => {
    const [net, original] = doubled({ original: 100, copy: 200 }, isSealed);
    net.run(LONG_MS);
    expect(told(original, "outlived")).toEqual([]);
    net.remove(4);
    net.run(LONG_MS);
    expect(told(original, "outlived")).toContainEqual({ kind: "outlived", boot: 200 });
  });
});

describe("machines that got the same certificate", () => {
  const ALL = ["10.0.0.1:1", "10.0.0.2:1", "10.0.0.3:1"];

  /** Every host has the same node id and a directory of its own. The later the number, the later the start. */
  function islands(seedsOf: (n: number) => readonly string[]): [Net, Host[]] {
    const net = new Net();
    const hosts = [1, 2, 3].map((n) => {
      return net.add(n, undefined, undefined, { as: 9, boot: n * 100, seeds: seedsOf(n) });
    });
    return [net, hosts];
  }

  test.each([
    ["each other", () => ALL],
    ["only the first machine", (n: number) => (n === 1 ? [] : ALL.slice(0, 1))],
  ])("leave one agent that accepts writes, if the seeds name %s", (_, seedsOf) => {
    const [net, hosts] = islands(seedsOf);
    net.run(LONG_MS);
    const later = { boot: 300, address: "10.0.0.3:1" };
    expect(hosts.map(({ agent }) => agent.supersededBy)).toEqual([later, later, undefined]);
    expect(hosts.map((host) => told(host, "outlived"))).toEqual([[], [], []]);
    expect(hosts.map(({ agent }) => agent.hasSynced)).toEqual([false, false, true]);
  });

  test("let the next one take over once the accepted agent is gone", () => {
    const [net, [first, second]] = islands(() => ALL);
    net.run(LONG_MS);
    net.remove(3);
    net.run(LONG_MS);
    for (const host of [first, second])
      expect(told(must(host, "a host"), "outlived")).toContainEqual({ kind: "outlived", boot: 300 });
  });

  test("never make an agent restart above a start from the future", () => {
    const [net, [first]] = islands(() => ALL.slice(0, 2));
    const boot = WALL_MS + config.membership.bootAheadMs + 10 * LONG_MS;
    net.add(4, undefined, undefined, { as: 9, boot, seeds: ALL });
    net.run(LONG_MS);
    for (const n of [2, 3]) net.remove(n);
    net.run(LONG_MS);
    net.remove(4);
    net.run(LONG_MS);
    expect(told(must(first, "a host"), "outlived")).not.toContainEqual({ kind: "outlived", boot });
  });

  test("an agent that finds its own address among the seeds is no copy", () => {
    const net = new Net();
    const host = net.add(1, undefined, undefined, { seeds: ALL });
    net.run(LONG_MS);
    expect([host.agent.supersededBy, told(host, "refused"), host.agent.hasSynced]).toEqual([undefined, [], true]);
  });
});

test("a restarted member is not taken for a copy, though its old streams look open for a while", () => {
  for (const where of [3, 4]) {
    const net = new Net();
    const others = [net.add(1), net.add(2), net.add(3, undefined, undefined, { boot: 100 })];
    net.run(5000);
    net.remove(3);
    const again = net.add(where, undefined, undefined, { as: 3, boot: 200 });
    net.run(LONG_MS);
    for (const host of [...others, again]) {
      expect([told(host, "doubled"), told(host, "outlived"), host.agent.supersededBy]).toEqual([[], [], undefined]);
    }
    expect(again.agent.reachable()).toHaveLength(2);
  }
});

test("an old disk with a clock set back restarts above the previous boot number", () => {
  const net = new Net();
  net.add(1);
  net.add(2);
  net.add(3, undefined, undefined, { boot: 200 });
  net.run(5000);
  net.remove(3);
  const old = net.add(3, undefined, undefined, { boot: 100 });
  net.run(LONG_MS);
  expect(told(old, "outlived")).toContainEqual({ kind: "outlived", boot: 200 });
  expect(told(old, "doubled")).toEqual([]);
});

test.each([
  [100, false],
  [200, true],
])("frames of start %i prove that start 200 is alive: %s", (boot, isSign) => {
  const self = { nodeId: idOf(1), boot: 1, address: "10.0.0.1:1" };
  const agent = new Agent({ cluster, self, seeds: [], database: new ModelDatabase(1), config, rng: new Rng(1) });
  const now = { monotonicMs: 0, wallMs: WALL_MS };
  const [node, address] = [idOf(3), "10.0.0.3:1"];
  const member = { nodeId: node, boot: 200, incarnation: 0, state: "alive", address, meta: { api: "" } } as const;
  agent.handle({ kind: "member", member, previous: undefined }, now);
  agent.handle({ kind: "stream-opened", stream: "in-1", direction: "in" }, now);
  const frames: Frame[] = [
    { kind: "hello", protocol: PROTOCOL, cluster, node },
    { kind: "start", boot, address },
    { kind: "heads", heads: new Map() },
  ];
  const effects = frames.flatMap((frame) => {
    return agent.handle({ kind: "stream-frame", stream: "in-1", bytes: encodeFrame(frame) }, now);
  });
  expect(effects.some(({ kind }) => kind === "heard")).toBe(isSign);
});

test("ignores reports of a later start on a stream without a greeting", () => {
  const net = new Net();
  const host = net.add(1);
  net.run(100);
  const later = { boot: WALL_MS, address: "c:1" };
  host.agent.handle({ kind: "stream-opened", stream: "in-x", direction: "in" }, { monotonicMs: 200, wallMs: WALL_MS });
  for (const atMs of [200, LONG_MS]) {
    const bytes = encodeFrame({ kind: "outlived", isThere: false, ...later });
    const effects = host.agent.handle(
      { kind: "stream-frame", stream: "in-x", bytes },
      { monotonicMs: atMs, wallMs: WALL_MS },
    );
    expect(effects).toContainEqual(
      expect.objectContaining({ event: expect.objectContaining({ code: "no-greeting" }) as unknown }),
    );
  }
  expect(host.agent.supersededBy).toBe(undefined);
});
