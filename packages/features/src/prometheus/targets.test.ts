/** Prometheus keeps its last list after an error, so a list that would be short must be an error. */
import { defaultEndpointRules as rules } from "@patina/endpoints";
import { Catalog } from "@patina/view";
import { SmallFleet } from "@patina/router/testing";
import { expect, test } from "vitest";
import { prometheusTargets } from "./targets.ts";

test("an unknown region is an error, and a region that is lost for long holds up no other", async () => {
  const fleet = new SmallFleet();
  for (const region of ["iad", "fra"]) {
    fleet.addRegion(region, 1);
    fleet.place(region, region, region);
  }
  const catalog = new Catalog({ clock: fleet.clock, rules, keepMs: 10_000, machinesMax: 4 });
  const targets = (...regions: string[]): unknown[] => [
    ...prometheusTargets(catalog, { apps: [], regions, port: undefined, isAll: false, mayHave: () => true }),
  ];

  fleet.set("down", "fra-1");
  fleet.addRouter().links.onRegion((region, link) => catalog.setRegion(region, link));
  await fleet.clock.run(1000);
  expect(targets).toThrow("fra are not known");
  fleet.set("running", "fra-1");
  await fleet.clock.run(3000);
  fleet.set("down", "fra-1");
  await fleet.clock.run(9000);
  expect(targets()).toHaveLength(2);
  await fleet.clock.run(2000);
  expect(targets()).toHaveLength(1);
  expect(() => targets("fra")).toThrow("not known");
});
