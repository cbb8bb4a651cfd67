/** A region without routers answers for the whole fleet, and stops doing so when the fleet grows. The tests follow one fleet through that change. */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { API } from "@patina/contract";
import { Fleet, type Host, Observer, type Settings, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { addressesAt, listedAt } from "../testing/lookups.ts";

const STANDALONE: Settings = { "global.apis": undefined, "global.standalone": true };
const ROUTES = ["endpoints", "placement", "placement?everywhere=true"];

describe("a standalone region", () => {
  let fleet: Fleet;
  beforeAll(async () => {
    const settings = ({ cluster }: Host): Settings => (cluster === "iad" ? STANDALONE : {});
    fleet = await Fleet.start({ hosts: { iad: 3, fra: 0 }, machines: 3, settings });
  });
  afterAll(async () => fleet.stop());

  const routersFile = (host: Host): string => join(host.nodeDir, "routers.json");

  /** Asks without a pause until the result is `last`, and returns the different results on the way. */
  async function resultsUntil(host: Host, app: string, last: string): Promise<Set<string>> {
    const results = new Set<string>();
    await until(
      () => `${host.name} says that ${app} is ${last}, and has said: ${[...results].join()}`,
      async () => results.add((await listedAt(host, app).catch(() => undefined))?.result ?? "no answer").has(last),
      60_000,
    );
    return results;
  }

  test("has complete lists, and calls an unknown app absent at every interface", async () => {
    for (const host of fleet.hosts("iad")) {
      await resultsUntil(host, "typo", "absent");
      for (const route of ROUTES) {
        expect(await listedAt(host, "web", route)).toMatchObject({ result: "found", complete: true });
        expect(await listedAt(host, "typo", route)).toMatchObject({ result: "absent", complete: true });
      }
      expect(await addressesAt(host, "typo")).toBe("ENOTFOUND");
      expect(await host.client.call(API.getFleet)).toMatchObject({ standalone: true, global: [] });
    }
  });

  test("does not call an app absent for a region that it does not know", async () => {
    for (const route of ["endpoints", "placement"])
      expect(await listedAt(fleet.host("iad-1"), "web", `${route}?regions=fra`)).toMatchObject({ result: "unknown" });
  });

  test("calls nothing absent at a worker that is cut off, which keeps listing its machines", async () => {
    const host = fleet.host("iad-2");
    await fleet.cutOff([host]);
    await resultsUntil(host, "typo", "unknown");
    for (const route of ROUTES) {
      expect(await listedAt(host, "web", route)).toMatchObject({ result: "found", complete: false });
      expect(await listedAt(host, "typo", route)).toMatchObject({ result: "unknown" });
    }
    expect(await addressesAt(host, "typo")).toBe("ESERVFAIL");
    await fleet.heal();
    await resultsUntil(host, "typo", "absent");
  });

  test("does not deny a new app at its first host, which has no seeds to wait for when it starts", async () => {
    const host = fleet.host("iad-1");
    await host.stop();
    await fleet.machines.spread("newer", 1, [fleet.host("iad-2")]);
    await fleet.cutOff([host]);
    const asking = resultsUntil(host, "newer", "found");
    host.launch();
    await resultsUntil(host, "newer", "unknown");
    await fleet.heal();
    expect(await asking).not.toContain("absent");
    await resultsUntil(host, "typo", "absent");
  });

  test("gains a router and a second region without a restart, and without denying an app", async () => {
    const running = [fleet.host("iad-1"), fleet.host("iad-2")];
    await fleet.machines.spread("shop", 1, [fleet.host("iad-1")]);
    await fleet.untilEqual("iad");
    await fleet.host("iad-3").stop();
    const observer = await Observer.start(fleet, { apps: ["shop"], at: (host) => running.includes(host) });
    const settings = { "borders.existing_regions": { iad: [fleet.host("iad-1").api] } };
    const router = await fleet.install("global", { settings });
    const [atRouter] = await Promise.all([resultsUntil(router, "shop", "found"), router.start()]);
    expect(atRouter).not.toContain("absent");
    // The router has called only iad-1.
    await resultsUntil(fleet.host("iad-2"), "far", "unknown");
    const far = await fleet.add("fra");
    expect(await resultsUntil(far, "shop", "found")).not.toContain("absent");
    await fleet.machines.spread("far", 1, [far]);
    for (const host of running) {
      await resultsUntil(host, "far", "found");
      expect(await listedAt(host, "shop", "placement")).toMatchObject({ result: "found", complete: false });
      expect(await host.client.call(API.getFleet)).not.toHaveProperty("standalone");
      expect(host.log()).toContain("global.standalone no longer applies");
    }
    expect(await observer.stop()).toMatchObject({ dead: 0, missing: 0, falseAbsences: 0, silentSeconds: 0 });
  });

  test.each([
    ["was down during the change", async () => fleet.host("iad-3")],
    ["joins with an old host file", async () => fleet.install("iad")],
  ])("a worker that %s never denies the other region's app", async (_, stoppedHost) => {
    const host = await stoppedHost();
    const [results] = await Promise.all([resultsUntil(host, "far", "found"), host.start()]);
    expect(results).not.toContain("absent");
  });

  test("a worker without peers remembers its routers when its configuration says standalone", async () => {
    const host = fleet.host("fra-1");
    await host.stop();
    expect(existsSync(routersFile(host))).toBe(true);
    host.configure(STANDALONE);
    const [results] = await Promise.all([resultsUntil(host, "web", "found"), host.start()]);
    expect(results).not.toContain("absent");
  });

  test("a worker that has lost its routers from its configuration and its disk says unknown", async () => {
    const host = fleet.host("fra-1");
    await host.stop();
    rmSync(routersFile(host));
    host.configure({ global: undefined });
    await host.start();
    for (const route of ROUTES) expect(await listedAt(host, "shop", route)).toMatchObject({ result: "unknown" });
    expect(await addressesAt(host, "shop")).toBe("ESERVFAIL");
  });
});
