/** A region that falls silent keeps its machines in the answers of a router, with a growing age. */
import { Resolver } from "node:dns/promises";
import { must } from "@patina/base";
import { type Fleet, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 1 });
});

afterAll(async () => fleet.stop());

interface Region {
  readonly source: string;
  readonly ageMs: number;
  readonly instances: readonly { readonly id: string }[];
}

test("the machines stay in placements, watches and the DNS", async () => {
  const client = fleet.client("global-1");
  const placement = async () =>
    client.request<{ result: string; regions: readonly Region[] }>("/v1/apps/kept/placement", { accept: [404, 503] });
  await fleet
    .client("iad-1")
    .transact([["INSERT INTO machines (id, app, state, address) VALUES ('k1', 'kept', 'started', '10.0.0.1:80')", []]]);
  await until("the app is found", async () => (await placement()).regions[0]?.source === "region");
  const watch = client.events("/v1/apps/kept/watch", { timeoutMs: 0 });
  await watch.next();

  await fleet.killAgents("iad");
  const silent = await placement();
  expect(silent.regions).toMatchObject([{ source: "kept", instances: [{ id: "k1" }] }]);
  const told = (await watch.next()).value as { region: Region };
  expect(told.region).toMatchObject({ source: "kept", instances: [{ id: "k1" }] });
  await watch.return();
  const ageMs = must(silent.regions[0], "a region").ageMs;
  await until("its age grows", async () => must((await placement()).regions[0], "a region").ageMs > ageMs + 1000);
  const resolver = new Resolver();
  resolver.setServers([fleet.host("global-1").dns]);
  expect(await resolver.resolve4("kept.patina.internal")).toEqual(["10.0.0.1"]);
});
