/**
 * The parts that spread a change in a large cluster: groups, routes, head gossip, the rate limit, and fair turns in the
 * inbox.
 */
import { type Change, hash32, type NodeId, type Now, Ranges } from "@patina/base";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { RateLimit } from "./rate-limit.ts";
import { defaultGossipConfig as config } from "./config.ts";
import { groupCount, groupOf, intervalOf, isWithin } from "./groups.ts";
import { HeadGossip } from "./heads.ts";
import { Inbox, type SliceScope } from "./inbox.ts";
import { SeenCache } from "./seen-cache.ts";
import { Topology } from "./topology.ts";

const at = (monotonicMs: number): Now => ({ monotonicMs, wallMs: 0 });
const nodes = (count: number): NodeId[] =>
  Array.from({ length: count }, (_, i) => hash32(String(i)).toString(16).padStart(8, "0").repeat(4));
const always = (): boolean => true;

describe("groups", () => {
  test("number about √N, a power of two, and stay unchanged when the cluster size changes a little", () => {
    expect([10, 65, 100, 300, 1000].map((size) => groupCount(size, 1))).toEqual([4, 8, 8, 16, 32]);
    expect([100, 70, 130, 150].map((size) => groupCount(size, 8))).toEqual([8, 8, 8, 8]);
    expect([20, 190].map((size) => groupCount(size, 8))).toEqual([4, 16]);
  });

  test("divide the members: each node is in the interval of its own group only", () => {
    for (const groups of [2, 8, 32]) {
      for (const node of nodes(200)) {
        const within = Array.from({ length: groups }, (_, i) => i).filter((i) => isWithin(node, intervalOf(i, groups)));
        expect(within).toEqual([groupOf(node, groups)]);
      }
    }
  });
});

describe("topology", () => {
  test("connects up to 64 members directly, and returns to that mode only well below 64", () => {
    const all = nodes(70);
    const topology = new Topology(all[0] ?? "", config);
    topology.update(all.slice(1, 64), always);
    expect([topology.isLarge, topology.streamPeers().length, topology.routes(always).relays]).toEqual([false, 63, []]);
    topology.update(all.slice(1, 66), always);
    expect(topology.isLarge).toBe(true);
    topology.update(all.slice(1, 60), always);
    expect(topology.isLarge).toBe(true);
    topology.update(all.slice(1, 48), always);
    expect(topology.isLarge).toBe(false);
  });

  test("reaches every member in two steps over existing streams, from any member", () => {
    const all = nodes(150);
    const views = new Map(
      all.map((self) => {
        const topology = new Topology(self, config);
        topology.update(
          all.filter((node) => node !== self),
          always,
        );
        return [self, topology];
      }),
    );
    for (const origin of all.slice(0, 20)) {
      const { direct, relays } = views.get(origin)?.routes(always) ?? { direct: [], relays: [] };
      const links = new Set(views.get(origin)?.streamPeers());
      expect([...direct, ...relays.map(({ to }) => to)].every((node) => links.has(node))).toBe(true);
      const copies = new Map<NodeId, number>();
      const give = (node: NodeId): unknown => copies.set(node, (copies.get(node) ?? 0) + 1);
      direct.forEach(give);
      for (const { to, interval } of relays) {
        give(to);
        views.get(to)?.relayTargets(interval, always).forEach(give);
      }
      expect(copies.size).toBe(all.length - 1);
      expect(Math.max(...copies.values())).toBeLessThanOrEqual(config.relaysPerGroup);
    }
  });

  test("replaces an unreachable relay by another contact, and uses unfit members last", () => {
    const all = nodes(150);
    const topology = new Topology(all[0] ?? "", config);
    topology.update(all.slice(1), always);
    const [first] = topology.routes(always).relays;
    const without = topology.routes((node) => node !== first?.to).relays;
    expect(without.map(({ to }) => to)).not.toContain(first?.to);
    expect(without.length).toBe(topology.routes(always).relays.length);
    topology.update(all.slice(1), (node) => node !== first?.to);
    expect(topology.routes(always).relays.map(({ to }) => to)).not.toContain(first?.to);
  });
});

describe("head gossip", () => {
  test("announces its own head three times and a pushed one once, and schedules announcing anew only after it has ended", () => {
    const heads = new HeadGossip(config);
    expect([heads.noteAdvanced("a", true), heads.noteAdvanced("b", false)]).toEqual([true, false]);
    const told = Array.from({ length: 4 }, () => [...heads.takeHeadsToAnnounce(() => 7)].length);
    expect(told).toEqual([2, 1, 1, 0]);
    expect(heads.noteAdvanced("a", true)).toBe(true);
  });

  test("asks for one timer only, although each round empties the list before the next change", () => {
    const heads = new HeadGossip(config);
    const asked = Array.from({ length: 4 }, () =>
      [heads.noteAdvanced("a", false), heads.takeHeadsToAnnounce(() => 7).size].join(),
    );
    expect(asked).toEqual(["true,1", "false,1", "false,1", "false,1"]);
  });

  test("announces a version three times if it had to be requested, but not if it was only heard of first", () => {
    const heads = new HeadGossip(config);
    heads.noteMissing("requested", 7, "p1", at(0));
    heads.takeDuePulls(() => false, at(20));
    heads.noteMissing("heard", 7, "p1", at(21));
    for (const origin of ["requested", "heard"]) heads.noteAdvanced(origin, false);
    const told = Array.from({ length: 4 }, () => [...heads.takeHeadsToAnnounce(() => 7).keys()]);
    expect(told).toEqual([["requested", "heard"], ["requested"], ["requested"], []]);
  });

  test("requests a missing version from one holder after another, then gives up", () => {
    const heads = new HeadGossip(config);
    expect(heads.noteMissing("a", 5, "p1", at(0))).toBe(20);
    expect(heads.noteMissing("a", 4, "p2", at(1))).toBeUndefined();
    const asked: string[] = [];
    let wakes = 0;
    for (let ms = 20; wakes++ < 10;) {
      const { pulls, wakeAfterMs } = heads.takeDuePulls(() => false, at(ms));
      for (const { from, head } of pulls) asked.push(`${from}:${head}@${ms}`);
      if (wakeAfterMs === undefined) break;
      ms += wakeAfterMs;
    }
    expect(asked).toEqual(["p1:5@20", "p2:5@120", "p1:5@420"]);
    expect(heads.takeDuePulls(() => false, at(5000))).toEqual({ pulls: [], wakeAfterMs: undefined });
  });

  test("requests neither versions that have arrived nor from holders that have disconnected", () => {
    const heads = new HeadGossip(config);
    heads.noteMissing("a", 5, "p1", at(0));
    heads.noteMissing("b", 5, "p1", at(0));
    heads.forgetPeer("p1");
    heads.noteMissing("b", 5, "p2", at(0));
    expect(heads.takeDuePulls((origin) => origin === "a", at(20)).pulls).toEqual([
      { origin: "b", head: 5, from: "p2" },
    ]);
  });

  test("tracks missing versions of a limited number of origins", () => {
    const heads = new HeadGossip({ ...config, missingOriginsMax: 3 });
    for (let i = 0; i < 10; i++) heads.noteMissing(`o${i}`, 1, "p", at(0));
    expect(heads.takeDuePulls(() => false, at(20)).pulls.length).toBe(3);
  });
});

test("relays no version twice while it is remembered", () => {
  const relayed = new SeenCache(3);
  const change = (version: number): Change => ({ origin: "a", version, hlc: 1n, body: new Uint8Array() });
  expect(relayed.takeNew([change(1), change(2)]).length).toBe(2);
  expect(relayed.takeNew([change(1), change(2), change(3), change(4)]).map(({ version }) => version)).toEqual([3, 4]);
  expect(relayed.takeNew([change(4), change(1)]).map(({ version }) => version)).toEqual([1]);
});

test("rate limit: never exceeds the rate plus one burst, and always recovers", async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(fc.nat(500), fc.integer({ min: 1, max: 900 })), { maxLength: 80 }), (spends) => {
      const budget = new RateLimit(1000, 1000);
      let [ms, spent] = [0, 0];
      for (const [afterMs, bytes] of spends) {
        ms += afterMs;
        if (budget.trySpend(bytes, at(ms))) spent += bytes;
        expect(spent).toBeLessThanOrEqual(1000 + ms);
      }
      expect(budget.trySpend(900, at(ms + 1000))).toBe(true);
    }),
  );
});

describe("an inbox that one origin floods", () => {
  const change = (origin: string, version: number, bytes = 1000): Change => {
    return { origin, version, hlc: 1n, body: new Uint8Array(bytes) };
  };

  test("gives every origin its share of each slice", () => {
    const inbox = new Inbox(config);
    for (let version = 1; version <= 200; version++) inbox.offer(change("storm", version), new Map());
    for (const origin of ["a", "b"]) for (let v = 1; v <= 3; v++) inbox.offer(change(origin, v), new Map());
    const { arrivals, more } = inbox.takeReady(new Map(), 16 << 10, 10n);
    const of = (origin: string): number =>
      arrivals.filter((it) => it.kind === "change" && it.change.origin === origin).length;
    expect([of("a"), of("b"), more]).toEqual([3, 3, true]);
    expect(of("storm")).toBeGreaterThan(3);
  });

  test("lets other origins overtake the backlog, and serves skipped origins first", () => {
    const inbox = new Inbox(config);
    const applied = new Map<string, number>();
    const take = (served: SliceScope): string => {
      const holdings = new Map([...applied].map(([origin, head]) => [origin, { head, gaps: Ranges.empty }]));
      const { arrivals } = inbox.takeReady(holdings, 16 << 10, 10n, served);
      const changes = arrivals.flatMap((it) => (it.kind === "change" ? [it.change] : []));
      for (const { origin, version } of changes) applied.set(origin, version);
      return changes.map(({ origin }) => origin).join(" ");
    };
    const large = 10 << 10;
    for (let version = 1; version <= 9; version++) inbox.offer(change("storm", version, large), new Map());
    expect(take("all")).toBe("storm");
    inbox.offer(change("a", 1), new Map());
    expect(take("fresh")).toBe("a");
    for (const origin of ["b", "c"]) inbox.offer(change(origin, 1, large), new Map());
    expect(take("all")).toBe("b"); // The storm has been served; b and c have not.
    inbox.offer(change("d", 1), new Map());
    expect(take("all")).toBe("c d");
    inbox.offer(change("e", 1, large), new Map());
    expect(take("all")).toBe("storm");
    expect(take("all")).toBe("e");
    expect(take("fresh")).toBe("");
  });

  test("reserves capacity for other origins", () => {
    const inbox = new Inbox({ ...config, parkedVersionsMax: 100 });
    for (let version = 2; version <= 200; version++) inbox.offer(change("storm", version), new Map());
    for (let version = 2; version <= 20; version++) inbox.offer(change("a", version), new Map());
    expect([inbox.bufferedVersions("storm").size, inbox.bufferedVersions("a")]).toEqual([50, Ranges.of(2, 20)]);
  });
});
