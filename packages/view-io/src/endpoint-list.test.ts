/** What a tag and `nearest=` select when regions are sick or lost. */
import { defaultEndpointRules as rules, type MachineRow } from "@patina/endpoints";
import type { PlacedRegion } from "@patina/placement";
import { expect, test } from "vitest";
import { endpointList, endpointsQuery } from "./endpoint-list.js";

const places = new Map(["iad", "fra", "syd"].map((name, at) => [name, { lat: 0, lon: 10 * at }]));

function region(name: string, rows: readonly MachineRow[], more: Partial<PlacedRegion> = {}): PlacedRegion {
  const instances = rows.map((row, n) => ({ id: `${name}${n}`, address: "10.0.0.1:80", ...row }));
  return {
    region: name,
    grade: "live",
    ageMs: 0,
    source: "region",
    instances,
    hosts: { worker: { down: "dead" } },
    ...more,
  };
}

function idsOf(regions: readonly PlacedRegion[], search: string, seed = ""): string[] | undefined {
  const placement = { app: "db", result: "found", complete: true, regions, missing: [] } as const;
  return endpointList(placement, endpointsQuery(new URLSearchParams(search)), { rules, places, seed }).endpoints?.map(
    ({ id }) => id,
  );
}

test.each(["", "&regions=iad", "&regions=iad,fra", "&nearest=1"])(
  "tag=primary%s has no silent primary while a replica passes",
  (more) => {
    const silent = [
      region("iad", [{ tags: "primary", worker: "down" }]),
      region("iad", [{ tags: "primary" }], { contact: "lost" }),
    ];
    for (const former of silent) {
      expect(idsOf([former, region("fra", [{ tags: "replica" }])], `tag=primary${more}`)).toEqual([]);
      expect(idsOf([former], `tag=primary${more}`)).toEqual(["iad0"]);
    }
  },
);

test("over many agents, the nearest machine is in each region as often as its seats say", () => {
  const twenty = Array.from({ length: 20 }, () => ({}));
  const regions = [region("fra", [{}]), region("syd", twenty), region("iad", twenty, { contact: "lost" })];
  const chosen = Array.from({ length: 1000 }, (_, n) => idsOf(regions, "near=iad&nearest=1", `agent-${n}`));
  expect(chosen.filter((ids) => ids?.[0] === "fra0").length / 1000).toBeCloseTo(0.1, 1);
});
