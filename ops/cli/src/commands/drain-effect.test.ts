/** What a drain takes from an app. */
import type { Endpoint } from "@patina/endpoints";
import { expect, test } from "vitest";
import { effectOnApp } from "./drain-effect.js";

/** Such as `iad-1:primary`. */
function endpoint(text: string): Endpoint {
  const [worker = "", ...tags] = text.split(":");
  return { id: text, region: worker.slice(0, 3), worker, host: "h", health: "passing", tags };
}

test.each([
  ["iad-1 iad-2", "iad-1", false, []],
  ["iad-1:a", "iad-1", true, ["db.service.consul"]],
  ["iad-1 fra-1", "iad-1", false, ["db.service.consul"]],
  ["iad-1 iad-2 fra-1", undefined, false, ["db.service.consul"]],
  ["iad-1:Primary:v2:a=b iad-2:V2 fra-1:primary", "iad-1", false, ["primary.db.service.consul"]],
  ["fra-1", undefined, false, []],
])("of %s, a drain of %s in iad", (machines, worker, isStranded, names) => {
  const drained = { region: "iad", ...(worker && { worker }) };
  expect(effectOnApp("db", machines.split(" ").map(endpoint), drained)).toEqual({ isStranded, names });
});

test("an app without endpoints loses none, and one with a dot has no Consul name", () => {
  expect(effectOnApp("db", [], { region: "iad" })).toEqual({ isStranded: false, names: [] });
  expect(effectOnApp("a.b", [endpoint("iad-1")], { region: "iad" })).toEqual({ isStranded: true, names: [] });
});

test("a machine that does not pass is no other place to run", () => {
  const endpoints = [endpoint("iad-1"), { ...endpoint("syd-1"), health: "critical" as const }];
  expect(effectOnApp("db", endpoints, { region: "iad" }).isStranded).toBe(true);
  expect(effectOnApp("db", endpoints.slice(1), { region: "iad" }).isStranded).toBe(false);
});
