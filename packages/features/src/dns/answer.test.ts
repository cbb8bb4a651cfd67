/** Names of apps in the DNS, and the answers for a placement. */
import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { Rng } from "@patina/base";
import { defaultEndpointRules } from "@patina/endpoints";
import type { InstanceRow, Placement } from "@patina/router";
import { select } from "./selection.js";
import { Turns } from "./turns.js";
import {
  type Asked,
  type DnsConfig,
  type Endpoint,
  endpointsOf,
  type KnownNames,
  nameOfAddress,
  parseName,
} from "./answer.js";

function answerOf(
  placement: Placement,
  { rules, recordsMax }: DnsConfig,
  rng: Pick<Rng, "shuffle">,
  isEverywhere = false,
): { endpoints: Endpoint[]; leftOut: number } {
  const all = endpointsOf(placement, rules, isEverywhere);
  const endpoints = select(all, recordsMax, (listed) => rng.shuffle(listed));
  return { endpoints, leftOut: all.length - endpoints.length };
}

const config: DnsConfig = {
  domain: "apps.internal",
  ttlSeconds: 5,
  rules: defaultEndpointRules,
  recordsMax: 2,
};
const placed = (...regions: readonly (readonly InstanceRow[])[]): Placement => ({
  app: "web",
  result: "found",
  complete: true,
  missing: [],
  regions: regions.map((instances, i) => {
    return { region: `r${i}`, class: "serving", grade: "live", ageMs: 0, source: "region", instances };
  }),
});
const inOrder = { shuffle: <T>(items: readonly T[]): T[] => [...items] };
const started = (address: unknown): InstanceRow => ({ state: "started", address });

const spellings = ["CheckOut", "api.v2"];
const names: KnownNames = {
  hasRegion: (region) => region === "iad",
  spellingOf: (lower) => spellings.find((name) => name.toLowerCase() === lower),
};
const app = (name: string, region?: string): Asked => ({ kind: "app", app: name, region, isEverywhere: false });

describe("a name", () => {
  test.each([
    ["web.apps.internal", app("web")],
    ["WEB.IAD.Apps.Internal.", app("web", "iad")],
    ["_http._tcp.web.iad.apps.internal", app("web", "iad")],
    ["web.all.apps.internal", { ...app("web"), isEverywhere: true }],
    ["checkout.apps.internal", app("CheckOut")],
    ["checkout.iad.apps.internal", app("CheckOut", "iad")],
    ["api.v2.apps.internal", app("api.v2")],
    ["api.v2.iad.apps.internal", app("api.v2", "iad")],
    ["web.mars.apps.internal", { kind: "nothing" }],
    ["apps.internal", { kind: "apex" }],
    ["a.b.c.apps.internal", { kind: "nothing" }],
    ["ip-0a010203.apps.internal", { kind: "address", endpoint: { host: "10.1.2.3", family: 4, port: 0, priority: 0 } }],
    ["ip-0a0102.apps.internal", app("ip-0a0102")],
    ["example.com", { kind: "foreign" }],
    ["notapps.internal", { kind: "foreign" }],
  ])("%s", (name, asked) => {
    expect(parseName(name, config.domain, names)).toEqual(asked);
  });

  test("of an address gives that address", () => {
    const property = fc.property(fc.oneof(fc.ipV4(), fc.ipV6()), (host) => {
      const family = host.includes(":") ? 6 : 4;
      const asked = parseName(nameOfAddress({ host, family }, config.domain), config.domain, names);
      if (asked.kind !== "address") throw new Error(`${host} became ${asked.kind}`);
      const same = (text: string): string => new URL(`http://${text.includes(":") ? `[${text}]` : text}`).host;
      expect(same(asked.endpoint.host)).toBe(same(host));
    });
    fc.assert(property);
  });
});

describe("the answer", () => {
  test("has the running instances of the first region that has any, up to the limit", () => {
    const stopped = [{ state: "stopped", address: "10.0.0.1:80" }];
    const running = ["10.0.0.2:80", "[fdaa::2]:81", "10.0.0.4"].map(started);
    const found = answerOf(placed(stopped, running, [started("10.0.0.9")]), config, inOrder);
    expect(found.endpoints).toEqual([
      { host: "10.0.0.2", family: 4, port: 80, priority: 0 },
      { host: "fdaa::2", family: 6, port: 81, priority: 0 },
    ]);
    expect(found.leftOut).toBe(1);
  });

  test("has the instances of all regions in turns, the nearest region with the first priority", () => {
    const regions = placed(["10.0.0.1", "10.0.0.2", "10.0.0.3"].map(started), [started("10.1.0.1")]);
    const { endpoints, leftOut } = answerOf(regions, { ...config, recordsMax: 3 }, inOrder, true);
    expect(endpoints.map(({ host, priority }) => `${priority} ${host}`)).toEqual([
      "0 10.0.0.1",
      "1 10.1.0.1",
      "0 10.0.0.2",
    ]);
    expect(leftOut).toBe(1);
  });

  test("has every instance in its turn", () => {
    const running = Array.from({ length: 40 }, (_, i) => started(`10.0.0.${i}`));
    const rng = new Rng(7);
    const seen = new Set<string>();
    for (let query = 0; query < 200; query++) {
      const { endpoints, leftOut } = answerOf(placed(running), { ...config, recordsMax: 16 }, rng);
      expect([endpoints.length, leftOut]).toEqual([16, 24]);
      seen.add(endpoints[0]?.host ?? "");
    }
    expect(seen.size).toBe(40);
  });

  test.each(["", ":80", 7, null, "10.0.0", "[::1", "10.0.0.1:x"])("has nothing of the address %j", (address) => {
    expect(answerOf(placed([started(address)]), config, inOrder)).toEqual({ endpoints: [], leftOut: 0 });
  });

  test("names a machine that is registered by its host name", () => {
    const { endpoints } = answerOf(placed([started("Worker-1:80")]), config, inOrder);
    expect(endpoints).toEqual([{ host: "worker-1", family: "name", port: 80, priority: 0 }]);
  });

  test("has the machines of another region if the workers of the nearest one are down", () => {
    const { regions, ...rest } = placed([{ ...started("10.0.0.1"), worker: "w" }], [started("10.1.0.1")]);
    const [near, far] = regions.map((region) => ({ ...region, hosts: { worker: { w: "dead" } } }) as const);
    const of = (...those: (typeof near)[]): string[] =>
      answerOf({ ...rest, regions: those.flatMap((it) => it ?? []) }, config, inOrder).endpoints.map(
        ({ host }) => host,
      );
    expect([of(near, far), of(near)]).toEqual([["10.1.0.1"], ["10.0.0.1"]]);
  });

  test("accepts an address without a port, and IPv6 without brackets", () => {
    const rows = [{ address: "10.0.0.1" }, { address: "fdaa::1" }];
    expect(answerOf(placed(rows), config, inOrder).endpoints.map(({ host, port }) => `${host} ${port}`)).toEqual([
      "10.0.0.1 0",
      "fdaa::1 0",
    ]);
  });
});

test("as many answers as an app has machines begin with each of them, also while other apps are asked for in between", () => {
  const turns = new Turns(new Rng(7));
  const machines = Array.from({ length: 40 }, (_, i) => i);
  const orders = machines.map(() => {
    turns.of("other").shuffle([1, 2, 3]);
    return turns.of("busy").shuffle(machines);
  });
  expect(new Set(orders.map(([first]) => first)).size).toBe(40);
  for (const order of orders) expect(order.toSorted((a, b) => a - b)).toEqual(machines);
});
