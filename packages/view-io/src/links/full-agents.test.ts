/** What a worker or a router does when an agent refuses its link, because all of that agent's sockets are taken. */
import { once } from "node:events";
import { serveApi } from "@patina/api";
import { defaultEndpointRules as rules } from "@patina/endpoints";
import { defaultRouterConfig, Fib, NOTHING_OFF } from "@patina/placement";
import { startRouter } from "@patina/router";
import { monotonicMs, systemNow } from "@patina/system";
import {
  type AppReply,
  type ChannelEvents,
  defaultLinkConfig,
  defaultViewConfig,
  Feed,
  type RegionPart,
  routerLinkConfig,
  View,
  WorkerSource,
} from "@patina/view";
import { Hono } from "hono";
import { expect, onTestFinished, test } from "vitest";
import { WebSocket } from "ws";
import { snapshotWhenLoaded } from "../settled.ts";
import { systemClock as clock } from "../system-clock.ts";
import { serveRegion } from "../testing/served-region.ts";
import { connectToRegions, connectToRouters } from "./connect.ts";
import { LINK_PATH, linkSocket } from "./link-socket.ts";

const SOON = { timeout: 20_000 };
const REFUSAL = "it answered 429: 1 WebSockets are open at this agent";

const machine = (id: string) => ({ id, state: "started", address: "10.0.0.1:80" });
const idsIn = (view: View): string[] | undefined =>
  view
    .subscribeAndRead("web")
    .endpoints()
    ?.map(({ id }) => id);

/** The state of an app in a region that has only `web`, with one machine. */
function replyWith(id: string, app: string): AppReply<RegionPart> {
  if (app !== "web") return { app, part: { generation: 1, class: null, machines: [] } };
  return { app, part: { generation: 1, class: "serving", machines: [machine(id)] } };
}

function regionFeed(): Feed {
  const source = { replyOf: (app: string) => replyWith("m1", app), status: () => ({ generation: 1, lag_ms: 0 }) };
  const feed = new Feed({ clock, appsMax: Infinity, source });
  onTestFinished(() => feed.close());
  return feed;
}

async function routerFeed() {
  const region = await serveRegion();
  onTestFinished(region.close);
  region.place("web", [machine("m1")]);
  return { feed: region.router.feed, place: region.place };
}

/** Serves the feed at an agent that accepts a single link. */
async function agentWithRoom(feed: Feed) {
  const httpRequests: string[] = [];
  const routes = new Hono().use(async (c, next) => {
    httpRequests.push(c.req.path);
    await next();
  });
  const sockets = new Map([[LINK_PATH, linkSocket(feed, 1)]]);
  const server = await serveApi(routes, { host: "127.0.0.1", port: 0 }, { sockets });
  onTestFinished(async () => server.close());
  return { api: `http://127.0.0.1:${server.port}`, httpRequests };
}

async function fullAgent(feed: Feed) {
  const agent = await agentWithRoom(feed);
  const occupant = new WebSocket(agent.api.replace("http", "ws") + LINK_PATH);
  await once(occupant, "open");
  return { ...agent, makeRoom: () => occupant.terminate() };
}

/** Records when each agent refuses a link. */
class Refusals {
  readonly #all: { readonly api: string; readonly atMs: number }[] = [];

  observe<Part>(api: string, events: ChannelEvents<Part>): ChannelEvents<Part> {
    const onClosed = (reason: string): void => {
      if (reason === REFUSAL) this.#all.push({ api, atMs: monotonicMs() });
      events.onClosed(reason);
    };
    return { ...events, onClosed };
  }

  get agents(): Set<string> {
    return new Set(this.#all.map(({ api }) => api));
  }

  pausesMsAt(api: string): number[] {
    const timesMs = this.#all.filter((it) => it.api === api).map(({ atMs }) => atMs);
    return timesMs.slice(1).map((atMs, n) => atMs - (timesMs[n] ?? atMs));
  }
}

/** A worker in fra. If it has `peers`, its replica is stale, and still lists the machine `deleted`. */
function startWorker(routers: readonly string[], peers?: readonly string[], linkConfig = routerLinkConfig) {
  const refusals = new Refusals();
  const source = new WorkerSource({
    clock,
    viewConfig: defaultViewConfig,
    linkConfig,
    connect: (api, events) => connectToRouters(api, refusals.observe(api, events)),
    routers: () => routers,
    peers: {
      apis: () => peers ?? [],
      generation: 1,
      connect: (api, events) => connectToRegions(api, refusals.observe(api, events), "fra"),
    },
    own: {
      name: "fra",
      replyOf: (app) =>
        peers ? replyWith("deleted", app) : { app, part: { generation: 1, class: null, machines: [] } },
      staleMs: () => (peers ? 60_000 : 0),
      spellingsOf: () => undefined,
      onChanged: () => undefined,
    },
    rules,
    keepMs: 600_000,
  });
  const view = new View({ clock, config: defaultViewConfig, source });
  onTestFinished(() => [view, source].forEach((it) => it.close()));
  return { source, view, refusals };
}

/** A router whose index has `web` in iad. */
function startRouterOf(apis: readonly string[]) {
  const refusals = new Refusals();
  const fib = new Fib();
  fib.set("web", [{ region: "iad", class: "serving", generation: 1, highWater: 1n }]);
  const iad = { region: "iad", generation: 1, apps: 1, apis };
  const router = startRouter({
    clock,
    config: defaultRouterConfig,
    linkConfig: defaultLinkConfig,
    viewConfig: defaultViewConfig,
    connect: (api, events, region) => connectToRegions(api, refusals.observe(api, events), region),
    map: () => ({ fib, regions: new Map([["iad", { ...iad, heartbeatMs: systemNow().wallMs }]]), complete: true }),
    switches: () => NOTHING_OFF,
    onCorrection: () => undefined,
  });
  onTestFinished(() => router.close());
  return { view: router.view, refusals };
}

// One request goes to at most three routers, so the last of five is reached only by a later request.
test.each([1, 4])("a worker moves on from full routers (%i), and gets changes from the next", async (count) => {
  const { feed, place } = await routerFeed();
  const full = await Promise.all(Array.from({ length: count }, async () => fullAgent(feed)));
  const next = await agentWithRoom(feed);
  const { source, view, refusals } = startWorker([...full, next].map(({ api }) => api));

  await expect.poll(() => idsIn(view), SOON).toEqual(["m1"]);
  place("web", [machine("m2")]);
  await expect.poll(() => idsIn(view), SOON).toEqual(["m2"]);
  await expect.poll(() => [source.link.agents()[0], source.link.failure], SOON).toEqual([next.api, undefined]);
  expect(full.flatMap(({ httpRequests }) => httpRequests)).toEqual([]);
  await expect.poll(() => refusals.agents, SOON).toEqual(new Set(full.map(({ api }) => api)));
});

test("a worker reports that every router is full, calls no app absent, and connects once there is room", async () => {
  const { feed } = await routerFeed();
  const [first, second] = [await fullAgent(feed), await fullAgent(feed)];
  const { source, view } = startWorker([first.api, second.api]);

  const { placement } = await snapshotWhenLoaded(view, "web");
  expect([placement.result, placement.complete, idsIn(view)]).toEqual(["unknown", false, undefined]);
  for (const { api } of [first, second])
    await expect.poll(() => source.link.failure, SOON).toContain(`${api}: ${REFUSAL}`);

  second.makeRoom();
  await expect.poll(() => [idsIn(view), source.link.failure], SOON).toEqual([["m1"], undefined]);
});

test("a worker's pause before it tries a full router again doubles up to a limit", async () => {
  const { api } = await fullAgent((await routerFeed()).feed);
  const config = { ...routerLinkConfig, pingEveryMs: 5, redialMinMs: 10, redialMaxMs: 80 };
  const { view, refusals } = startWorker([api], undefined, config);
  view.subscribeAndRead("web");

  // Without the limit, these pauses would add up to more than ten minutes.
  await expect.poll(() => refusals.pausesMsAt(api).length, SOON).toBeGreaterThanOrEqual(15);
  const pausesMs = refusals.pausesMsAt(api).slice(0, 15);
  expect(pausesMs.filter((ms, n) => ms < Math.min(80, 20 * 2 ** n))).toEqual([]);
});

test("a router moves on from a full agent of a region", async () => {
  const feed = regionFeed();
  const [full, next] = [await fullAgent(feed), await agentWithRoom(feed)];
  const { view, refusals } = startRouterOf([full.api, next.api]);

  await expect.poll(() => idsIn(view), SOON).toEqual(["m1"]);
  expect(full.httpRequests).toEqual([]);
  await expect.poll(() => refusals.agents, SOON).toEqual(new Set([full.api]));
});

test("a router reports a region as missing while all of its agents are full", async () => {
  const full = await fullAgent(regionFeed());
  const { view } = startRouterOf([full.api]);
  const placement = () => view.subscribeAndRead("web").placement;

  await expect.poll(() => JSON.stringify(placement().missing), SOON).toContain(REFUSAL);
  expect(placement()).toMatchObject({ result: "found", complete: false, missing: [{ region: "iad" }] });
  expect(idsIn(view)).toBeUndefined();

  full.makeRoom();
  await expect.poll(() => [idsIn(view), placement().complete], SOON).toEqual([["m1"], true]);
});

test("a stale worker keeps its own list while its peers are full, and borrows from the first with room", async () => {
  const feed = regionFeed();
  const [first, second] = [await fullAgent(feed), await fullAgent(feed)];
  const { source, view, refusals } = startWorker([], [first.api, second.api]);
  view.subscribeAndRead("web");

  await expect.poll(() => refusals.agents, SOON).toEqual(new Set([first.api, second.api]));
  expect([source.borrowed.canBorrow, idsIn(view)]).toEqual([false, ["deleted"]]);
  expect(view.subscribeAndRead("web").ageMs(monotonicMs())).toBeGreaterThanOrEqual(60_000);

  second.makeRoom();
  await expect.poll(() => [source.borrowed.canBorrow, idsIn(view)], SOON).toEqual([true, ["m1"]]);
});
