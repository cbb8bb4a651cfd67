/** The judge warns of routers in one region only if it knows the region of each. */
import { expect, test } from "vitest";
import { judgeFleet } from "./judge.ts";
import { routerHostsAmong } from "./router-placement.ts";

type Regions = Readonly<Record<string, readonly string[]>>;

function titlesFor(routerHosts: readonly (string | undefined)[], regions: Regions): string[] {
  const routers = routerHosts.map((host) => host && `https://${host}:8081`);
  const known = routers.flatMap((api) => api ?? []);
  const clusters = Object.entries(regions).map(([cluster, hosts]) => {
    const workers = hosts.map((host) => `https://${host}:8080`);
    return { cluster, agents: [], routerHosts: routerHostsAmong(workers, known) };
  });
  const global = { cluster: "global", agents: [], routerHosts: routerHostsAmong(routers) };
  return judgeFleet({ clusters: [...clusters, global] }).map(({ title }) => title);
}

const TWO = { iad: ["a", "10.0.0.2", "[fd00::3]"], fra: ["d", "[fd00::4]"] };

test("routers that all share the hosts of one region cause a warning", () => {
  expect(titlesFor(["A", "10.0.0.2", "[fd00::3]"], TWO)).toEqual(["All routers run in iad"]);
});

test.each<[string, (string | undefined)[], Regions]>([
  ["routers in two regions", ["a", "[fd00::4]"], TWO],
  ["a router on its own host", ["a", "e"], TWO],
  ["a router without a known address", ["a", undefined], TWO],
  ["no routers", [], TWO],
  ["a single region", ["a"], { iad: ["a"] }],
  ["a host with workers of two regions", ["a"], { iad: ["a"], fra: ["a"] }],
  ["loopback addresses", ["127.0.0.2"], { iad: ["127.0.0.2"], fra: ["127.0.0.3"] }],
])("there is no warning for %s", (_, routers, regions) => {
  expect(titlesFor(routers, regions)).toEqual([]);
});
