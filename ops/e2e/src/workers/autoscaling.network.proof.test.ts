/** Hosts come and go as in an autoscaling group, on real agents and a real network. The simulator plays many more such histories. */
import { must } from "@patina/base";
import {
  buildRelease,
  expectWithin,
  Fleet,
  type Host,
  LAST_RELEASE,
  needsRealNetwork,
  needsRelease,
  Observer,
  outputOf,
  until,
} from "@patina/testkit";
import { describe, expect, onTestFinished, test } from "vitest";
import { expectPassing, machineIds, outOf, SOON } from "../testing/workers.ts";

const RIGHT_WITHIN_MS = 90_000;
const INTERFACES = ["endpoints", "dns"] as const;
/** An agent in a minority has the routers' word after 15 seconds, and a region is lost after ten. */
const JUDGED_AFTER_MS = 30_000;

async function start(hosts: Readonly<Record<string, number>>, release?: string): Promise<Fleet> {
  const settings = () => ({ "query.readers": 1 });
  const fleet = await Fleet.start({
    network: "real",
    hosts,
    machines: 0,
    daysAgo: 30,
    settings,
    ...(release && { release }),
  });
  onTestFinished(async () => fleet.stop());
  await fleet.machines.spread("web", fleet.workers.length, fleet.workers);
  await outputOf(fleet.patina("workers", "auto-remove", "--region", "iad", "10m"));
  return fleet;
}

function runningOn(fleet: Fleet, ...hosts: readonly Host[]) {
  return fleet.machines.running().filter(({ worker }) => hosts.includes(worker));
}

function idsOn(fleet: Fleet, ...hosts: readonly Host[]): string[] {
  return runningOn(fleet, ...hosts).map(({ id }) => id);
}

/** The scheduler writes as soon as `/readyz` allows, and does not try again. */
async function boot(fleet: Fleet, host: Host): Promise<void> {
  host.launch();
  await until(`${host.name} is ready`, async () => (await host.readiness()).ready, RIGHT_WITHIN_MS);
  await fleet.machines.spread("web", 1, [host]);
}

async function shutDown(fleet: Fleet, host: Host): Promise<void> {
  await host.client.request("/v1/host/drain", { method: "POST" });
  await host.stop();
  await fleet.powerOff(host);
}

describe("an autoscaling group", { ...needsRealNetwork(), timeout: 1_200_000 }, () => {
  test("replaces ten hosts over days, and no list is wrong for 90 seconds", async () => {
    const fleet = await start({ global: 1, iad: 3 });
    const observer = await Observer.start(fleet, { at: ({ role }) => role === "global", interfaces: INTERFACES });
    for (let round = 0; round < 8; round++) {
      const all = fleet.hosts("iad");
      // Twice, two of the three go at once.
      const leaving = round % 4 === 2 ? all.slice(0, 2) : [must(all[round % 3], "a host")];
      const beganMs = performance.now();
      await Promise.all(leaving.map(async (host) => (round % 2 === 0 ? fleet.powerOff(host) : shutDown(fleet, host))));
      await observer.untilRight(RIGHT_WITHIN_MS);
      for (const [n, host] of leaving.entries()) {
        const isReused = round % 4 < 2 || n === 1;
        await (isReused ? fleet.reimage(host) : fleet.remove(host, "kill"));
        await boot(fleet, isReused ? host : await fleet.install("iad"));
      }
      await observer.untilRight(RIGHT_WITHIN_MS);
      expectWithin(RIGHT_WITHIN_MS, performance.now() - beganMs);
      // The first skip lets the region remove the former hosts.
      for (const hours of [1, 23]) {
        await fleet.skip({ hours });
        await observer.untilRight(RIGHT_WITHIN_MS);
      }
    }
    await observer.stop();
    await expect
      .poll(async () => (await fleet.patina("status")).stdout + String((await fleet.patina("status")).status), {
        timeout: 180_000,
        interval: 3000,
      })
      .toMatch(/0$/);
    expect(await machineIds(must(fleet.workers[0], "a worker"))).toEqual(
      expect.arrayContaining(idsOn(fleet, ...fleet.workers)),
    );
  });

  test("keeps its traffic on all five hosts while gossip is closed, and hides one that dies meanwhile", async () => {
    const fleet = await start({ global: 1, iad: 5, fra: 1 });
    const [iad, router] = [fleet.hosts("iad"), fleet.host("global-1")];
    const observer = await Observer.start(fleet, { at: ({ name }) => name.endsWith("-1"), interfaces: INTERFACES });
    const closedMs = performance.now();
    for (const host of iad) fleet.drop([host], { to: iad.filter((it) => it !== host) });
    await until(
      "the agents have judged each other",
      () => performance.now() - closedMs > JUDGED_AFTER_MS,
      SOON.timeout,
    );
    expect(await observer.stop()).toMatchObject({ dead: 0, missing: 0, misrouted: 0 });
    expect(await router.client.request("/v1/apps/web/shares?near=iad")).toMatchObject({
      regions: [{ region: "iad", passing: 5, share: 1 }, { region: "fra" }],
    });
    await fleet.powerOff(fleet.host("iad-5"));
    for (const at of [router, fleet.host("iad-1")]) await expectPassing(at, idsOn(fleet, ...fleet.workers));
  });

  test("gives a drained name no traffic before its resume, although its host was re-imaged", async () => {
    const fleet = await start({ global: 1, iad: 3 });
    const [host, router] = [fleet.host("iad-3"), fleet.host("global-1")];
    const machines = runningOn(fleet, host);
    await outputOf(fleet.patina("workers", "drain", "iad-3", "--wait", "--grace", "0s"));
    fleet.machines.die(machines);
    const observer = await Observer.start(fleet, { at: (it) => it !== host, interfaces: INTERFACES, lagMs: 0 });
    await fleet.reimage(host);
    await host.start();
    const rows = machines.map(({ id, app, address }) => ({ id, app, address, worker: "iad-3", state: "started" }));
    await host.client.request("/v1/tables/machines/rows", { method: "PUT", body: rows });
    await fleet.untilEqual("iad");
    await observer.untilRight();
    expect(await observer.stop()).toMatchObject({ dead: 0 });
    await outputOf(fleet.patina("workers", "resume", "iad-3"));
    fleet.machines.revive(machines);
    await expectPassing(router, idsOn(fleet, ...fleet.workers));
  });

  test(
    "is upgraded host by host, with a drain, a removal and a reused name under way",
    needsRelease(LAST_RELEASE),
    async () => {
      const fleet = await start({ global: 1, iad: 5 }, buildRelease(LAST_RELEASE));
      const [first, second, drained, removed, reused] = [1, 2, 3, 4, 5].map((n) => fleet.host(`iad-${n}`)) as [
        Host,
        Host,
        Host,
        Host,
        Host,
      ];
      const router = fleet.host("global-1");
      const held = runningOn(fleet, drained);
      await outputOf(fleet.patina("workers", "drain", "iad-3"));
      fleet.machines.die(held);
      const expectRight = async (): Promise<void> => {
        for (const at of [router, first, second]) await expectPassing(at, idsOn(fleet, ...fleet.workers));
      };
      await first.upgrade();
      await fleet.remove(removed, "kill");
      await expect
        .poll(async () => (await second.fetch("/v1/workers/iad-4", { method: "DELETE" })).status, SOON)
        .toBe(200);
      await expectRight();
      await fleet.powerOff(reused);
      await fleet.reimage(reused);
      await reused.upgrade();
      await fleet.machines.spread("web", 1, [reused]);
      for (const host of [drained, router, second]) {
        await expectRight();
        await host.upgrade();
      }
      await expectRight();
      expect([await outOf("iad-3", first), await outOf("iad-4", first)]).toEqual(["drained", "removed"]);
      await outputOf(fleet.patina("workers", "resume", "iad-3"));
      fleet.machines.revive(held);
      await expectRight();
    },
  );
});
