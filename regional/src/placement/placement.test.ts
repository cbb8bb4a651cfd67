/** Placements from a regional agent when some routers do not answer. */
import { FRESH } from "@patina/daemon/testing";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { CURRENT_REPLICA, must, replicaStateOf } from "@patina/base";
import { defaultEndpointRules as rules } from "@patina/endpoints";
import { connectToRouters, systemClock } from "@patina/view-io";
import { defaultViewConfig, type FleetPart, routerLinkConfig, View, WorkerSource } from "@patina/view";
import { afterAll, afterEach, expect, onTestFinished, test } from "vitest";
import { RegionAppStates } from "../machines/region-app-states.ts";
import { AppReader } from "../machines/app-reader.ts";
import { PlacementFinder } from "./placement.ts";
import { openRegionStore } from "../testing/region-store.ts";

const servers: Server[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close().closeAllConnections();
});

async function router(status: number, document: unknown): Promise<string> {
  const server = createServer((_request, response) => {
    response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(document));
  });
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

const { database, write, close } = openRegionStore();
afterAll(close);
write({ table: "machines", values: { id: "m1", app: "here", state: "started", address: "10.0.0.1:80" } });
let hasSynced = true;
const replica = replicaStateOf({ ...CURRENT_REPLICA, hasSynced: () => hasSynced });
const daemon = { database, replica, freshness: FRESH, members: () => [], onEvent: () => undefined };
const appStates = new RegionAppStates({
  daemon,
  appReader: new AppReader(database),
  availability: { reasonsToAvoid: () => ({ hosts: { worker: {} } }), onChanged: () => undefined },
  rules,
});
afterAll(() => appStates.close());

/** `saved` has the states that a router sent earlier, by app. */
function finder(routers: readonly string[], saved: Record<string, FleetPart> = {}): PlacementFinder {
  const source = new WorkerSource({
    clock: systemClock,
    viewConfig: defaultViewConfig,
    linkConfig: routerLinkConfig,
    connect: connectToRouters,
    routers: () => routers,
    own: {
      name: "iad",
      replyOf: (app) => appStates.replyOf(app),
      spellingsOf: () => undefined,
      onChanged: () => undefined,
    },
    rules,
    keepMs: 600_000,
  });
  const atMs = systemClock.monotonicMs() - 10_000;
  for (const [app, part] of Object.entries(saved)) source.link.subscribe(app, true, { part, atMs, staleSinceMs: atMs });
  const view = new View({ clock: systemClock, config: defaultViewConfig, source });
  onTestFinished(() => [view, source].forEach((it) => it.close()));
  return new PlacementFinder({
    isWholeFleet: () => false,
    region: "iad",
    appStates,
    view,
    source,
    rules,
    staleMs: () => 0,
    onFailure: () => undefined,
  });
}
const query = new URLSearchParams();
const found = { app: "there", result: "found", complete: true, regions: [], missing: [] };
const [busy, stopping] = [
  { code: "too-many", detail: "4096 are under way" },
  { code: "not-ready", detail: "it stops" },
];

test("skips routers that are busy or stopping", async () => {
  const apis = [await router(429, busy), await router(503, stopping), await router(200, found)];
  expect(await finder(apis).find({ app: "there", isEverywhere: false, query })).toEqual(found);
});

test("without any router, returns the region's own machines with the reason why others are missing", async () => {
  const here = finder([await router(429, busy), await router(503, stopping)]);
  const placement = await here.find({ app: "here", isEverywhere: true, query });
  expect(placement).toMatchObject({ result: "found", regions: [{ region: "iad", instances: [{ id: "m1" }] }] });
  expect(placement.endpoints).toEqual([{ id: "m1", region: "iad", host: "10.0.0.1", port: 80, health: "passing" }]);
  expect(placement.missing[0]?.reason).toMatch(/4096 are under way.*it stops|it stops.*4096 are under way/);
});

test("an invalid request is not tried at other routers", async () => {
  const here = finder([await router(400, { code: "bad-request", detail: "max_age=x" })]);
  await expect(here.find({ app: "there", isEverywhere: false, query })).rejects.toThrow("max_age=x");
});

test("an agent that was away reports the age of its data until it has caught up", async () => {
  const here = finder([]);
  const placed = async () => (await here.find({ app: "here", isEverywhere: false, query })).regions[0];
  hasSynced = false;
  const { grade, ageMs, note } = must(await placed(), "its region");
  expect([grade, ageMs > 0, note]).toEqual(["stale", true, "this agent has not caught up with its region"]);
  hasSynced = true;
  expect(await placed()).toMatchObject({ grade: "live", ageMs: 0 });
});

const inFra = {
  region: "fra",
  grade: "live",
  ageMs: 0,
  source: "region",
  instances: [{ id: "f", address: "10.0.0.2:80" }],
};

test("looks in other regions if no machine of its own passes", async () => {
  write({ table: "machines", values: { id: "m2", app: "stopped", state: "stopped", address: "10.0.0.1:80" } });
  const here = finder([await router(200, { ...found, app: "stopped", regions: [inFra] })]);
  const { endpoints, regions } = await here.find({ app: "stopped", isEverywhere: false, query });
  expect([endpoints?.map(({ id }) => id), regions.map(({ region }) => region)]).toEqual([["f"], ["fra", "iad"]]);
});

test("an app without endpoints is found in its own region before the index lists it", async () => {
  write({ table: "machines", values: { id: "m3", app: "new", state: "started" } });
  const here = finder([await router(404, { ...found, app: "new", result: "absent" })]);
  const placement = await here.find({ app: "new", isEverywhere: false, query });
  expect(placement).toMatchObject({ result: "found", regions: [{ instances: [{ id: "m3" }] }], endpoints: [] });
});

test.each([
  ["index", undefined],
  ["region", []],
] as const)("without routers, a region without machines from the %s gives the endpoints %o", async (source, listed) => {
  const regions = [{ region: "fra", class: "serving", grade: "fresh", ageMs: 5, source, instances: [] }] as const;
  const here = finder([await router(503, stopping)], { there: { regions, missing: [] } });
  const { result, endpoints } = await here.find({ app: "there", isEverywhere: false, query });
  expect([result, endpoints]).toEqual(["found", listed]);
});

test("does not claim that no machine runs while the router's index is incomplete", async () => {
  const regions = [{ ...inFra, instances: [{ id: "f", state: "stopped" }] }];
  const here = finder([await router(200, { ...found, complete: false, regions })]);
  const { result, endpoints } = await here.find({ app: "there", isEverywhere: false, query });
  expect([result, endpoints]).toEqual(["found", undefined]);
});
