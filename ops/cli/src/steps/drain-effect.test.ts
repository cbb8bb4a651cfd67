/** What a drain takes from an app. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { PatinaClient } from "@patina/api/client";
import type { Endpoint } from "@patina/endpoints";
import { expect, onTestFinished, test } from "vitest";
import { effectOnApp, effectOnLocalApp, predictDrainEffect, strandedTexts } from "./drain-effect.ts";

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

test("one broken connection leaves one app unchecked, and the others are still reported", async () => {
  const server = createServer(({ url = "", socket }, response) => {
    if (url.includes("/broken/")) return void socket.destroy();
    response.setHeader("content-type", "application/json");
    response.end(
      JSON.stringify({
        result: "found",
        missing: [],
        endpoints: [endpoint(url.includes("/blog/") ? "iad-1" : "iad-2")],
      }),
    );
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const find = async () => new PatinaClient(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  expect(
    await predictDrainEffect({ find, localApps: [] }, ["blog", "broken", "shop"], { region: "iad", worker: "iad-1" }),
  ).toMatchObject({
    only_here: ["blog"],
    unchecked: { apps: ["broken"], checked: 2 },
  });
});

test.each([
  ["iad-1 iad-2 fra-1", "iad-1", []],
  ["iad-1 fra-1", "iad-1", ["iad"]],
  ["iad-1 iad-2 fra-1", "iad-1 fra-1", ["fra"]],
  ["iad-2 fra-1", "iad-1 syd-1", []],
])("a local app on %s is judged in each region when %s is drained", (machines, workers, strandedIn) => {
  const targets = workers.split(" ").map((worker) => ({ region: worker.slice(0, 3), worker }));
  expect(effectOnLocalApp("db", machines.split(" ").map(endpoint), ...targets)).toMatchObject({
    isStranded: strandedIn.length > 0,
    strandedIn,
  });
});

test("a stranded local app is not said to run nowhere else", () => {
  const effect = { only_here: ["blog", "db"], consul_names: [], local_apps: [{ app: "db", stranded_in: ["iad"] }] };
  expect(strandedTexts(effect)).toEqual([
    "1 app runs nowhere else: blog",
    "1 local app would have no endpoints for clients in iad: db",
  ]);
});

test("workers in several regions strand an app together", () => {
  const endpoints = ["iad-1", "fra-1"].map(endpoint);
  const targets = ["iad", "fra"].map((region) => ({ region, worker: `${region}-1` }));
  expect(effectOnApp("db", endpoints, ...targets)).toEqual({ isStranded: true, names: ["db.service.consul"] });
  expect(effectOnApp("db", [...endpoints, endpoint("fra-2")], ...targets).isStranded).toBe(false);
});
