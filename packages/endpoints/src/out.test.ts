/** Which machines are the last resort, and which are in no list. */
import { expect, test } from "vitest";
import { defaultEndpointRules as rules, machineIdOf } from "./endpoint-rules.ts";
import { listMachines } from "./judge.ts";
import type { RegionMachines } from "./region-machines.ts";
import { explainIfUnhealthy } from "./row-health.ts";
import { type OutOfService, outOfServiceReason } from "./out.ts";

const row = { id: "w/file/a", worker: "w", state: "started", address: "10.0.0.1:80" };
const region = (out: OutOfService, isDown = false): RegionMachines => {
  return { region: "iad", instances: [row], hosts: { worker: isDown ? { w: "dead" } : {} }, out };
};
const used = (...regions: RegionMachines[]): string[] =>
  listMachines(regions, rules).flatMap(({ id, health, isUsed }) => (isUsed ? `${id} ${health}` : []));

test.each(["removed", "drained", "shut-down", "evicted", "left", "renamed"] as const)(
  "the only machine of an app is in no list if its worker is %s",
  (exclusion) => expect(used(region({ workers: { w: exclusion } }, true))).toEqual([]),
);

test("a drained region has no endpoints, not even those without a worker", () => {
  expect(used({ region: "iad", instances: [row, { address: "10.0.0.2" }], out: { drained: true } })).toEqual([]);
});

test("the machine of a silent worker or registrar is used only while none passes", () => {
  const far = { region: "fra", instances: [{ id: "far", address: "10.0.0.2" }] };
  for (const silent of [region({}, true), region({ registrars: ["w/file/"] })]) {
    expect(used(silent)).toEqual(["w/file/a critical"]);
    expect(used(silent, far)).toEqual(["far passing"]);
    expect(used(silent, { ...far, out: { drained: true } })).toEqual(["w/file/a critical"]);
  }
});

test("a silent registrar concerns only its own rows", () => {
  expect(used(region({ registrars: ["w/docker/", "v/file/"] }))).toEqual(["w/file/a passing"]);
});

test("a lease does not cover the rows of another worker whose name has a slash", () => {
  const prefixes = ["a/b/", "a/b/c/"];
  const reason = (worker: string, prefix: string) =>
    outOfServiceReason({ id: "a/b/c/1", worker, isWorkerDown: false }, { registrars: [prefix] });
  expect(prefixes.map((prefix) => reason("a", prefix))).toEqual(["registrar-down", undefined]);
  expect(prefixes.map((prefix) => reason("a/b", prefix))).toEqual([undefined, "registrar-down"]);
});

test("each machine that does not pass has a reason", () => {
  const stopped = { ...row, state: "stopped" };
  expect([
    explainIfUnhealthy(region({}), row, rules),
    explainIfUnhealthy(region({ workers: { w: "drained" } }, true), row, rules),
    explainIfUnhealthy(region({}), stopped, rules),
    explainIfUnhealthy(region({ checks: { [row.id]: "GET /health: 503" } }), stopped, rules),
    explainIfUnhealthy(region({}), { ...row, address: "" }, rules),
  ]).toEqual([
    undefined,
    "its worker is drained",
    "its state is stopped",
    "GET /health: 503",
    "its address is empty or invalid",
  ]);
});

test("a machine without the column id is named by its address, in any case of that column", () => {
  const instances = [{ Address: "10.0.0.1:80" }, { Address: "10.0.0.2:80" }];
  expect(used({ region: "iad", instances })).toEqual(["10.0.0.1:80 passing", "10.0.0.2:80 passing"]);
  expect(machineIdOf({ key: "a", hostport: "10.0.0.1:80" }, rules)).toBe("(no id)");
});
