/** The lists that Envoy or gRPC would refuse or misread. */
import { defaultEndpointRules as rules } from "@patina/endpoints";
import type { PlacedRegion } from "@patina/placement";
import { expect, test } from "vitest";
import { localitiesOf } from "./localities.ts";
import { ReturnedRegions } from "./returned-regions.ts";

const places = new Map([
  ["iad", { lat: 39, lon: -77 }],
  ["fra", { lat: 50, lon: 9 }],
  ["syd", { lat: -34, lon: 151 }],
]);

/** A machine whose address ends with `!` is on a dead worker. */
function region(name: string, ...addresses: string[]): PlacedRegion {
  const instances = addresses.map((text, n) => {
    return {
      id: `${name}${n}`,
      state: "started",
      address: text.replace("!", ""),
      worker: text.endsWith("!") ? "d" : "",
    };
  });
  return { region: name, grade: "live", ageMs: 0, source: "region", instances, hosts: { worker: { d: "dead" } } };
}

function listed(...regions: PlacedRegion[]): string[] | undefined {
  const missing = regions.flatMap((it) => (it.source === "index" ? { region: it.region, reason: "silent" } : []));
  const placement = { app: "web", result: "found", complete: missing.length === 0, regions, missing } as const;
  const addressesOf = (name: string): string[] => (name === "known" ? ["fd00::7", "10.0.0.7"] : []);
  return localitiesOf({ placement }, { near: "iad", places, rules, addressesOf })?.map((it) =>
    [it.region, ...it.targets.map(({ ip, port, isHealthy }) => `${ip}:${port}${isHealthy ? "" : "!"}`)].join(" "),
  );
}

test("regions are ordered by distance, and an address stays only in the nearest", () => {
  const regions = [region("syd", "10.0.0.3:1"), region("fra", "[FD00:0::1]:1"), region("iad", "[fd00::1]:1")];
  expect(listed(...regions)).toEqual(["iad fd00::1:1", "syd 10.0.0.3:1"]);
});

test("a host name gets one address, and machines without an address or a port are left out", () => {
  expect(listed(region("iad", "known:1", "other:1", "10.0.0.1", "10.0.0.01:1"))).toEqual(["iad 10.0.0.7:1"]);
});

test("machines of dead workers are unhealthy, unless they are the last resort", () => {
  const dead = region("iad", "10.0.0.1:1!");
  expect(listed(dead, region("fra", "10.0.0.2:1!", "10.0.0.3:1"))).toEqual(["fra 10.0.0.3:1 10.0.0.2:1!"]);
  expect(listed(dead)).toEqual(["iad 10.0.0.1:1"]);
});

test("there is no list while a silent region or the resolver may hide all machines", () => {
  expect(listed({ ...region("fra"), source: "index" })).toBeUndefined();
  expect(listed(region("iad", "other:1"))).toBeUndefined();
  expect(listed(region("iad"))).toEqual([]);
});

test("a lost region comes last, and has machines only as the last resort", () => {
  const lost: PlacedRegion = { ...region("iad", "10.0.0.1:1"), contact: "lost" };
  expect(listed(lost, region("fra", "10.0.0.2:1"))).toEqual(["fra 10.0.0.2:1", "iad"]);
  expect(listed(lost, region("fra", "10.0.0.2:1", "10.0.0.3:1!"))).toEqual(["fra 10.0.0.2:1 10.0.0.3:1!", "iad"]);
  expect(listed(lost, region("fra", "10.0.0.3:1!"))).toEqual(["fra 10.0.0.3:1", "iad 10.0.0.1:1"]);
  const lately: PlacedRegion = { ...region("fra", "10.0.0.2:1"), contact: "lost", ageMs: 10_000 };
  expect(listed({ ...lost, ageMs: 60_000 }, lately)).toEqual(["fra 10.0.0.2:1", "iad"]);
});

test("a region returns under a new name after each loss", () => {
  const [returns, some] = [new ReturnedRegions(), [{ ip: "10.0.0.1", port: 1, isHealthy: true }]];
  const names = [some, [], some, some, [], some].map(
    (targets, wallMs) =>
      returns.trackAndRename([{ region: "iad", priority: 0, weight: 1, targets }], wallMs)[0]?.subZone,
  );
  expect(names).toEqual([undefined, undefined, "return-2", "return-2", "return-2", "return-5"]);
});
