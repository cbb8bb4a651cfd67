/** The endpoints of an app, from the regions' answers. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { isIpv6, parseAddress } from "./address.ts";
import { defaultEndpointRules } from "./endpoint-rules.ts";
import { type ListedMachine, listMachines } from "./judge.ts";
import type { MachineRow } from "./labels.ts";
import type { RegionMachines } from "./region-machines.ts";

const machine = (id: string, worker: string, more: MachineRow = {}): MachineRow => {
  return { id, worker, state: "started", address: "10.0.0.1:80", ...more };
};
const idsOf = (endpoints: readonly ListedMachine[]): string[] => endpoints.map(({ id, health }) => `${id} ${health}`);
const usedIn = (regions: readonly RegionMachines[]): ListedMachine[] =>
  listMachines(regions, defaultEndpointRules).filter(({ isUsed }) => isUsed);

describe("endpoints", () => {
  test("are the started machines with an address", () => {
    const instances = [
      machine("a", "w-1"),
      machine("b", "w-1", { state: "stopped" }),
      machine("c", "w-1", { address: "" }),
      { id: 7n, address: "db.internal" },
    ];
    expect(
      usedIn([{ region: "iad", instances }]).map(({ row: _row, isStarted: _started, isUsed: _used, ...rest }) => rest),
    ).toEqual([
      { id: "a", region: "iad", host: "10.0.0.1", port: 80, worker: "w-1", health: "passing" },
      { id: "7", region: "iad", host: "db.internal", health: "passing" },
    ]);
  });

  test("of a worker that is down are critical, and listed only if no other is left", () => {
    const instances = [machine("a", "w-1"), machine("b", "w-2")];
    const [one, all] = [{ "w-1": "dead" } as const, { "w-1": "dead", "w-2": "left" } as const];
    const regions = [{ region: "iad", instances, hosts: { worker: one } }];
    expect(idsOf(listMachines(regions, defaultEndpointRules))).toEqual(["a critical", "b passing"]);
    expect(idsOf(usedIn(regions))).toEqual(["b passing"]);
    const none = [{ region: "iad", instances, hosts: { worker: all } }];
    expect(idsOf(usedIn(none))).toEqual(["a critical", "b critical"]);
  });

  test("name the worker by the column that the region says", () => {
    const instances = [{ id: "a", host: "w-1", address: "10.0.0.1" }];
    const [endpoint] = listMachines(
      [{ region: "iad", instances, hosts: { host: { "w-1": "left" } } }],
      defaultEndpointRules,
    );
    expect(endpoint).toMatchObject({ worker: "w-1", health: "critical" });
  });
});

describe("an address", () => {
  test.each([
    ["10.0.0.1:80", "10.0.0.1", 80],
    ["10.0.0.1", "10.0.0.1", undefined],
    ["[2001:db8::5]:80", "2001:db8::5", 80],
    ["fdaa::1", "fdaa::1", undefined],
    ["[fe80::1%eth0]:80", "fe80::1", 80],
    ["::ffff:10.0.0.1", "::ffff:10.0.0.1", undefined],
    [" Worker-1.Internal.:8080 ", "worker-1.internal", 8080],
    ["localhost:9000", "localhost", 9000],
  ])("%s", (text, host, port) => {
    expect(parseAddress(text)).toEqual({ host, port });
  });

  test.each([
    "",
    ":80",
    "10.0.0",
    "10.0.0.256:80",
    "10.0.0.1:x",
    "10.0.0.1:0",
    "10.0.0.1:70000",
    "[::1",
    "a b:80",
    "-x:80",
    "http://a:80",
  ])("%j is none", (text) => {
    expect(parseAddress(text)).toBeUndefined();
  });

  test("of IPv6 is recognized in every spelling", async () => {
    const property = fc.property(fc.ipV6(), (host) => {
      expect([host, isIpv6(host), isIpv6(`${host}:g`)]).toEqual([host, true, false]);
    });
    await fc.assert(property, { numRuns: 1000 });
  });
});
