/** Which requests have to wait while a catalog is loading, and which fail because an app cannot be ruled out. */
import { must } from "@patina/base";
import { defaultEndpointRules as rules } from "@patina/endpoints";
import { Catalog } from "@patina/view";
import { SmallFleet } from "@patina/router/testing";
import { expect, test } from "vitest";
import { assertAnswerable, hasLoadedEnough } from "./answerable.ts";
import { parseQuery } from "./query.ts";

test("a silent region delays only the requests that may need it", async () => {
  const fleet = new SmallFleet();
  const apps: Record<string, string[]> = { iad: ["near", "both"], fra: ["far", "both"] };
  for (const [region, names] of Object.entries(apps)) {
    fleet.addRegion(region, 1);
    for (const app of names) fleet.place(region, app, `${app}-${region}`);
  }
  const catalog = new Catalog({ clock: fleet.clock, rules, keepMs: 10_000, machinesMax: 10 });
  const sources = { catalog, mayHave: (region: string, app: string) => apps[region]?.includes(app) === true };
  const waits = (service: string | undefined, search = ""): boolean => {
    const query = parseQuery(new URL(`http://localhost/${search}`));
    return !hasLoadedEnough(catalog, { service, assertAnswerable: (app) => assertAnswerable(sources, query, app) });
  };

  fleet.set("frozen", "fra-1");
  fleet.addRouter().links.onRegion((region, link) => catalog.setRegion(region, link));
  expect(waits("near")).toBe(true);
  await fleet.clock.run(500);
  expect(catalog.regions("loading")).toEqual(["fra"]);
  expect(["near", "NEAR", "both", "far", "FAR"].filter((it) => waits(it))).toEqual(["both", "far", "FAR"]);
  expect([waits(undefined), waits(undefined, "?dc=iad"), waits("both", "?dc=iad")]).toEqual([true, false, false]);
});

test.each(["unreachable", "stale", "catching up"])(
  "while fra is %s, a router denies an app only to a client that asks about iad",
  async (fault) => {
    const fleet = new SmallFleet();
    fleet.addRegion("iad", 1);
    const fra = must(fleet.addRegion("fra", 1)[0], "an agent");
    for (const region of ["iad", "fra"]) fleet.place(region, "both", region);
    fleet.place("iad", "near", "m1");
    const catalog = new Catalog({ clock: fleet.clock, rules, keepMs: 60_000, machinesMax: 10 });
    const mayHave = (region: string, app: string): boolean => fleet.fib.lookup(app).some((it) => it.region === region);
    const failing = (): string[] =>
      ["near", "near?dc=fra", "both?dc=fra", "typo", "typo?dc=iad", "typo?dc=fra"].filter((request) => {
        const url = new URL(request, "http://localhost");
        try {
          assertAnswerable({ catalog, mayHave }, parseQuery(url), url.pathname.slice(1));
          return false;
        } catch (thrown) {
          expect(thrown).toMatchObject({ status: 500 });
          return true;
        }
      });
    fleet.addRouter().links.onRegion((region, link) => catalog.setRegion(region, link));
    await fleet.clock.run(1000);
    expect(failing()).toEqual([]);

    if (fault === "unreachable") fra.state = "down";
    else if (fault === "stale") fra.staleSinceMs = fleet.clock.monotonicMs();
    else fra.isBehind = true;
    await fleet.clock.run(5000);
    expect(failing()).toEqual(["near?dc=fra", "typo", "typo?dc=fra"]);
    expect([catalog.ageMs("near"), catalog.ageMs("both", "iad")]).toEqual([0, 0]);

    Object.assign(fra, { state: "running", staleSinceMs: undefined, isBehind: false });
    await fleet.clock.run(5000);
    expect(failing()).toEqual([]);
  },
);
