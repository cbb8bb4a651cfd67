/** The catalog over broken streams, long silences and its limit. */
import { defaultEndpointRules } from "@patina/endpoints";
import { beforeEach, expect, test } from "vitest";
import { Catalog } from "./catalog.js";

let nowMs: number;
let catalog: Catalog;

function send(region: string, apps: readonly string[], isWhole = true): void {
  catalog.take(region, { generation: 1 });
  for (const app of apps) catalog.take(region, { app, instances: [{ id: app, address: "[::1]:80" }] });
  if (isWhole) catalog.take(region, { synced: true });
}

beforeEach(() => {
  nowMs = 5000;
  catalog = new Catalog({
    rules: defaultEndpointRules,
    keepMs: 1000,
    machinesMax: 4,
    now: () => ({ wallMs: nowMs, monotonicMs: nowMs }),
  });
  for (const region of ["iad", "fra"]) catalog.addRegion(region);
  send("iad", ["a", "b"]);
});

test("a new stream removes apps only once it is whole", () => {
  send("iad", ["b"], false);
  catalog.fail("iad", "cut");
  expect(catalog.apps()).toEqual(["a", "b"]);
  send("iad", ["b"]);
  expect(catalog.apps()).toEqual(["b"]);
});

test("a silent region keeps its machines for a while, and then counts as lost", () => {
  send("fra", ["c"]);
  nowMs += 1000;
  catalog.fail("fra", "cut");
  expect([catalog.apps().length, catalog.ageMs("c"), catalog.ageMs("a")]).toEqual([3, 1000, 0]);
  nowMs += 1;
  catalog.fail("fra", "cut");
  expect([catalog.apps().length, catalog.gaps()]).toEqual([2, ["region fra (cut)"]]);
  expect(catalog.regions("lost")).toEqual(["fra"]);
});

test("a region beyond the limit is refused, and gives its room back", () => {
  expect(() => send("fra", ["c", "d", "e"])).toThrow("takes 4 machines");
  catalog.fail("fra", "too many");
  send("iad", ["a", "b", "x", "y"]);
  expect(catalog.apps()).toEqual(["a", "b", "x", "y"]);
});

test("versions grow although the clock goes back", () => {
  const before = catalog.version("b");
  nowMs = 1;
  send("iad", ["a"]);
  expect(catalog.version("b")).toBeGreaterThan(before);
});
