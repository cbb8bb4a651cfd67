/** Apps change their regions while a router's index is stale. No age may be false, and every worker lists the new region in time. */
import { must } from "@patina/base";
import { expectWithin, Fleet, type Host, needsRealNetwork, Observer, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { findingsOf, untilRecovered } from "../testing/disks.ts";
import { untilConsistent } from "../testing/fleets.ts";
import { WITHIN_MS } from "../testing/replicas.ts";

/** A router notices within three seconds, and an idle link asks every two. */
const NOTICED_WITHIN_MS = 6000;
const LISTED_WITHIN_MS = 15_000;
/** Past the time after which a region's heartbeat no longer counts as fresh. */
const LASTS_MS = 22_000;
const FILLER_APPS = 500;

let fleet: Fleet;
let round = 0;

async function regionsAt(host: Host, app: string): Promise<string[]> {
  type List = { endpoints?: { region: string }[] };
  const { endpoints = [] } = await host.client.request<List>(`/v1/apps/${app}/endpoints`, { accept: [404, 503] });
  return endpoints.map(({ region }) => region);
}

/** Each region may publish to either router, so every kind of app goes both ways. `begin` returns how its fault ends. */
async function play(begin: () => Promise<() => Promise<void>>): Promise<void> {
  const ways = fleet.workers.map((from, n) => {
    const to = must(fleet.workers[(n + 1) % fleet.workers.length], "a worker");
    return { from, to, moved: `moved-${++round}`, grown: `grown-${round}`, fresh: `new-${round}` };
  });
  for (const { from, moved, grown } of ways) {
    for (const app of [moved, grown]) await fleet.machines.spread(app, 1, [from]);
    // The stopped row keeps the old region in the index, and its list empty.
    await from.client.transact([["INSERT INTO machines (id, app, state) VALUES (?, ?, 'stopped')", [moved, moved]]]);
  }
  await untilConsistent(fleet);
  for (const host of fleet.hosts()) for (const { grown } of ways) await regionsAt(host, grown);
  const apps = ways.flatMap(({ moved, fresh }) => [moved, fresh]);
  const observer = await Observer.start(fleet, {
    apps,
    interfaces: ["endpoints", "placement"],
    everyMs: 1000,
    lagMs: NOTICED_WITHIN_MS,
  });
  const end = await begin();
  const beganMs = performance.now();
  try {
    for (const { to, moved, grown, fresh } of ways) {
      const old = fleet.machines.running(moved);
      for (const app of [moved, grown, fresh]) await fleet.machines.spread(app, 1, [to]);
      await fleet.machines.stop(old);
    }
    for (const host of fleet.hosts())
      for (const { to, moved, grown, fresh } of ways)
        for (const app of [moved, grown, fresh])
          await until(
            `${host.name} lists ${app} in ${to.cluster}`,
            async () => (await regionsAt(host, app)).includes(to.cluster),
            WITHIN_MS,
          );
    const tookMs = performance.now() - beganMs;
    console.log(`${expect.getState().currentTestName}: listed after ${(tookMs / 1000).toFixed(1)} s`);
    expectWithin(LISTED_WITHIN_MS, tookMs);
    await until("the fault has lasted", () => performance.now() - beganMs > LASTS_MS, WITHIN_MS);
    await observer.untilRight();
  } finally {
    await observer.stop();
    await end();
  }
  const wrong = observer.report().findings.filter((it) => it.falseAges + it.falseAbsences > 0);
  expect(wrong).toEqual([]);
}

describe("two routers and two regions", needsRealNetwork(), () => {
  beforeAll(async () => {
    fleet = await Fleet.start({ network: "real", hosts: { global: 2, iad: 1, fra: 1 }, machines: 0 });
  });
  afterAll(async () => fleet.stop());

  test("the routers lose all packets between them", async () => {
    await play(async () => {
      const end = fleet.drop([fleet.host("global-1")], { to: [fleet.host("global-2")] });
      return async () => end();
    });
  });

  test.each(["global-1", "global-2"])("the disk of %s is full", async (name) => {
    const router = fleet.host(name);
    const filler = `WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ${FILLER_APPS})
      INSERT INTO machines (id, app, state) SELECT ? || i, ? || i || printf('%200d', 0), 'stopped' FROM n`;
    const isRefusing = async (): Promise<boolean> => {
      const prefix = `filler-${++round}-`;
      await fleet.host("iad-1").client.transact([[filler, [prefix, prefix]]]);
      const other = must(
        fleet.hosts("global").find((it) => it !== router),
        "another router",
      );
      const refuses = async (): Promise<boolean> => (await findingsOf(router)).includes("refuses writes");
      const isPublished = async (): Promise<boolean> =>
        (await other.client.query(["SELECT 1 FROM placements WHERE app LIKE ?", [`${prefix}%`]])).rows.length > 0;
      await until("the apps are published", async () => (await refuses()) || isPublished(), WITHIN_MS);
      return refuses();
    };
    await play(async () => {
      router.fillDisk();
      await until(`${name} refuses writes`, isRefusing, WITHIN_MS);
      return async () => {
        router.freeDisk();
        await untilRecovered(router);
      };
    });
  });
});
