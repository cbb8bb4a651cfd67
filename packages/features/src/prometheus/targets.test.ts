/** Prometheus keeps its last list after an error, so a list that would be short must be an error. */
import { Catalog } from "@patina/catalog";
import { defaultEndpointRules as rules } from "@patina/endpoints";
import { expect, test } from "vitest";
import { prometheusTargets } from "./targets.js";

test("an unknown region is an error, and a region that is lost for long holds up no other", () => {
  let nowMs = 5000;
  const catalog = new Catalog({
    rules,
    keepMs: 1000,
    machinesMax: 4,
    now: () => ({ wallMs: nowMs, monotonicMs: nowMs }),
  });
  const send = (region: string, app: string): void => {
    const instances = [{ id: app, address: "[::1]:80" }];
    for (const line of [{ generation: 1 }, { app, instances }, { synced: true }] as const) catalog.take(region, line);
  };
  const targets = (...regions: string[]): unknown[] => [
    ...prometheusTargets(catalog, { apps: [], regions, port: undefined, isAll: false, mayHave: () => true }),
  ];

  for (const region of ["iad", "fra"]) catalog.addRegion(region);
  send("iad", "a");
  expect(targets).toThrow("fra are not known");
  send("fra", "c");
  nowMs += 1000;
  catalog.fail("fra", "cut");
  expect(targets()).toHaveLength(2);
  nowMs += 1;
  catalog.fail("fra", "cut");
  expect(targets()).toHaveLength(1);
  expect(() => targets("fra")).toThrow("not known");
});
