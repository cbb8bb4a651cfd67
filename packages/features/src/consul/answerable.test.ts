/** Which requests have to wait while a router's catalog is loading. */
import { defaultEndpointRules as rules } from "@patina/endpoints";
import { Catalog } from "@patina/view";
import { SmallFleet } from "@patina/router/testing";
import { expect, test } from "vitest";
import { assertAnswerable, hasLoadedEnough } from "./answerable.js";
import { parseQuery } from "./query.js";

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
