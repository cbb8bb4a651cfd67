/** Wrong clocks: changes stamped ahead wait, timestamps already accepted count, and an alarm is raised. */
import { hlcFromMs } from "@patina/base";
import { beforeEach, describe, expect, test } from "vitest";
import { expectEqual } from "../testing/expect-equal.ts";
import { originOf } from "../testing/model-store.ts";
import { Net, WALL_MS } from "../testing/net.ts";

let net: Net;
beforeEach(() => {
  net = new Net();
});

describe("clocks", () => {
  test("a change of a fast clock waits until it is due, and does not advance other clocks", () => {
    const [a, b] = [net.add(1), net.add(2)];
    net.aheadMs.set("10.0.0.2:1", 20_000);
    net.run(3000);
    net.put(2, 1, "fast", "v");
    net.put(1, 1, "right", "v");
    net.run(5000);
    expect([...a.database.rows.keys()]).toEqual(["right"]);
    expect(a.database.highWater()).toBeLessThan(hlcFromMs(WALL_MS + net.nowMs + 1));
    net.run(15_000);
    expect([...a.database.rows.keys()].sort()).toEqual(["fast", "right"]);
    expectEqual(a.database, b.database);
    expect(a.events.some(({ kind }) => kind === "clock-ahead")).toBe(false);
  });

  test("a merge holds nothing beyond a future-dated version, and is not repeated for the rest", () => {
    const b = net.add(2);
    net.aheadMs.set("10.0.0.2:1", 40_000);
    net.run(3000);
    net.put(2, 0, "kept", "v");
    for (let i = 1; i <= 2 * net.config.gossip.snapshotAgainFromVersions; i++) net.put(2, i, "overwritten", `v${i}`);
    net.run(1000);
    const a = net.add(1);
    net.run(15_000);
    expect(a.database.holdings().get(originOf(2))?.head ?? 0).toBe(0);
    expect(a.events.filter((it) => it.kind === "merge" && it.state === "done")).toHaveLength(1);
    net.run(60_000);
    expectEqual(a.database, b.database);
  });

  test("reports a clock that is an hour ahead once", () => {
    const a = net.add(1);
    net.add(2);
    net.aheadMs.set("10.0.0.2:1", 3_600_000);
    net.run(3000);
    for (let i = 0; i < 5; i++) net.put(2, i, `k${i}`, "v");
    net.run(30_000);
    expect(a.events.filter(({ kind }) => kind === "clock-ahead")).toMatchObject([{ origin: originOf(2) }]);
    expect(a.database.rows.size).toBe(0);
  });

  test("a cluster continues at once after all its clocks are set back an hour", () => {
    const hosts = [net.add(1), net.add(2)];
    net.run(3000);
    net.put(1, 1, "before", "v");
    net.run(1000);
    for (const address of net.hosts.keys()) net.aheadMs.set(address, -3_600_000);
    net.put(1, 2, "k", "after");
    net.put(2, 2, "before", "again");
    net.run(1000);
    expectEqual(...hosts.map(({ database }) => database));
    expect(hosts[0]?.database.rows.get("before")?.text).toBe("again");
  });
});
