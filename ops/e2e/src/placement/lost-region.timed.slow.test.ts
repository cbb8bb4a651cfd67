/** Every interface sends callers to another region when the nearest one has no machine for them, or is lost. */
import { Resolver } from "node:dns/promises";
import { authorizedFetch } from "@patina/api/client";
import { connect, type Endpoint } from "@patina/client";
import { DNS_DOMAIN, type Fleet, Observer, XdsClient } from "@patina/testkit";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { startQuietFleet, untilConsistent } from "../testing/fleets.ts";

const SOON = { timeout: 20_000 };
let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet(
    { global: 1, iad: 1, fra: 1, syd: 1 },
    {},
    { settings: ({ xds }) => ({ xds: { address: xds, anonymous: "read" } }) },
  );
});
afterAll(async () => fleet.stop());

const clientAt = (name: string) => connect(fleet.host(name).api, { fetch: authorizedFetch });
const listOf = ({ endpoints }: { endpoints?: readonly Endpoint[] }) =>
  endpoints?.map((it) => `${it.region} ${it.health}`);

test("the client finds an app whose machines in the asked region have stopped, and selects by tags", async () => {
  for (const [worker, state, tags] of [
    ["fra-1", "stopped", "[]"],
    ["iad-1", "started", '["a"]'],
    ["syd-1", "started", '["a","b"]'],
  ] as const)
    await clientAt(worker)
      .table("machines")
      .put({ id: worker, app: "shop", worker, state, tags, address: "127.9.0.1:80" });
  await untilConsistent(fleet);
  const patina = clientAt("fra-1");
  expect(listOf(await patina.resolve("shop"))).toEqual(["iad passing", "syd passing"]);
  expect(listOf(await patina.endpoints("shop"))).toEqual(["iad passing", "syd passing"]);
  for (const options of [{ tags: ["a", "b"] }, { regions: ["syd", "fra"] }, { near: "syd", nearest: 1 }])
    expect(listOf(await patina.endpoints("shop", options))).toEqual(["syd passing"]);
  expect(await patina.endpoints("nobody")).toMatchObject({ result: "absent", endpoints: [] });
  await expect(patina.endpoints("shop", { regions: ["mars"] })).rejects.toMatchObject({ code: "app-unknown" });
});

test("a lost region comes last or is left out, also after restarts of the router and the worker", async () => {
  const [inIad, inSyd] = await fleet.machines.spread("web", 2, [fleet.host("iad-1"), fleet.host("syd-1")]);
  const observer = await Observer.start(fleet, { at: ({ cluster }) => cluster !== "iad" });
  fleet.host("iad-1").freeze();
  fleet.machines.die(inIad === undefined ? [] : [inIad]);
  await observer.untilRight();
  expect(await observer.stop()).toMatchObject({ falseAges: 0, falseAbsences: 0, missing: 0 });

  async function expectLastAt(name: string): Promise<void> {
    const patina = clientAt(name);
    for (const ask of ["endpoints", "resolve"] as const)
      expect(listOf(await patina[ask]("web", { near: "iad" }))).toEqual(["syd passing", "iad critical"]);
    expect(listOf(await patina.endpoints("web", { near: "iad", nearest: 3 }))).toEqual(["syd passing"]);
    expect(listOf(await patina.endpoints("web", { regions: ["iad", "syd"] }))).toEqual(["syd passing", "iad critical"]);
    const resolver = new Resolver();
    resolver.setServers([fleet.host(name).dns]);
    expect(await resolver.resolve4(`web.${DNS_DOMAIN}`)).toEqual([inSyd?.ip]);
    expect(await resolver.resolve4(`web.iad.${DNS_DOMAIN}`)).toEqual([inIad?.ip]);
    const xds = await XdsClient.open(fleet.host(name).xds, { apps: ["web"], region: "iad" });
    onTestFinished(xds.close);
    await expect.poll(() => xds.lists("web").at(-1), SOON).toEqual([`0 syd ${inSyd?.address}`, "1 iad"]);
  }
  for (const name of ["global-1", "fra-1"]) await expectLastAt(name);
  const young = await clientAt("fra-1").endpoints("web", { maxAge: 5 });
  expect([listOf(young), young.complete]).toEqual([["syd passing"], false]);
  await expect
    .poll(async () => (await fleet.host("global-1").readiness()).warnings?.join(), SOON)
    .toContain("counts iad as lost");
  await fleet.killAgents("global");
  await fleet.host("fra-1").restart();
  await expectLastAt("fra-1");
  await fleet.startAgents("global");
  await expect
    .poll(async () => (await clientAt("fra-1").endpoints("web")).missing, SOON)
    .toMatchObject([{ region: "iad" }]);
  await expectLastAt("fra-1");
  // A short loss raises no finding, so the log has to tell why the traffic has moved.
  const told = () =>
    fleet
      .host("global-1")
      .log()
      .match(/(?<="region":"iad","msg":")a region [^,"]+/g);
  await expect.poll(told, SOON).toEqual(["a region is lost", "a region is lost"]);
  fleet.host("iad-1").thaw();
  await expect.poll(() => told()?.at(-1), SOON).toBe("a region has its traffic back");
});
