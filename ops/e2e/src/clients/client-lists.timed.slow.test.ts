/** The client's lists and its two examples, against real agents. The near region, iad, sorts after the far one. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { must } from "@patina/base";
import {
  type Client,
  connect,
  followApp,
  type FollowedApp,
  type LiveApp,
  type PatinaError,
  withOptions,
} from "@patina/client";
import { authorizedFetch } from "@patina/api/client";
import { buildRelease, type Fleet, type Host, LAST_RELEASE, needsRelease, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { WebSocket, WebSocketServer } from "ws";
import { EXAMPLES, startExample, startExampleProxy } from "../testing/examples.ts";
import { startQuietFleet } from "../testing/fleets.ts";

let fleet: Fleet;

const connectTo = (...hosts: readonly Host[]): Client<Record<string, object>> =>
  connect(
    hosts.map(({ api }) => api),
    { fetch: authorizedFetch, onRetry: () => undefined },
  );

/** One machine for each text of tags. */
async function put({ name, client, cluster }: Host, app: string, tags: readonly string[]): Promise<void> {
  const body = tags.map((it, n) => {
    return {
      id: `${app}-${cluster}-${n}`,
      app,
      worker: name,
      state: "started",
      address: `${cluster}.test:${n + 1}`,
      tags: it,
    };
  });
  await client.request("/v1/tables/machines/rows", { method: "PUT", body });
}

async function follow(...args: Parameters<typeof followApp>): Promise<LiveApp> {
  const app = await followApp(...args);
  onTestFinished(() => app.close());
  return app;
}

/** Waits until the machines get these percents of 1,000 picks. */
async function untilPicked(app: FollowedApp, percents: Readonly<Record<string, number>>): Promise<void> {
  const picked = (): Record<string, number> => {
    const ids = Array.from({ length: 1000 }, () => app.pick()?.id.replace(/^\w+-/, "") ?? "none");
    return Object.fromEntries(ids.map((id) => [id, Math.round(ids.filter((it) => it === id).length / 10)]));
  };
  await expect.poll(picked).toEqual(percents);
}

/** `agent` is a worker of iad, or a router. */
async function expectRightRouting(agent: Host, name: string): Promise<void> {
  const [patina, iad] = [connectTo(agent), fleet.host("iad-1")];
  const app = await follow(patina, name, { near: "iad" });
  await untilPicked(app, { none: 100 });
  await put(fleet.host("fra-1"), name, ["blue"]);
  await untilPicked(app, { "fra-0": 100 });
  await put(iad, name, ["", ""]);
  await untilPicked(app, { "iad-0": 50, "iad-1": 50 });
  await put(iad, name, ["patina.weight=19", "blue"]);
  await untilPicked(app, { "iad-0": 95, "iad-1": 5 });
  expect(app.endpoints).toEqual((await patina.endpoints(name, { near: "iad" })).endpoints);
  await expect.poll(() => app.complete).toBe(true);
  expect(app.ageMs).toBeLessThan(Infinity);
  expect(app.pick(app.endpoints.slice(0, 2))?.region).toBe("fra");
  await untilPicked(await follow(patina, name, { near: "iad", tags: ["blue"] }), { "iad-1": 100 });
  await untilPicked(await follow(patina, name, { near: "iad", regions: ["fra"] }), { "fra-0": 100 });
  await untilPicked(await follow(patina, name, { near: "fra" }), { "fra-0": 100 });
  for await (const { regions, complete } of patina.watch(name, { near: "iad" })) {
    expect(regions.map(({ region }) => region)).toEqual(["iad", "fra"]);
    if (complete === true) break;
  }
}

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 1, fra: 1 });
});

afterAll(async () => fleet.stop());

test.each([
  ["iad-1", "worker"],
  ["global-1", "router"],
])("an app that is followed at %s gets its traffic as /endpoints says", async (agent, app) =>
  expectRightRouting(fleet.host(agent), app),
);

test("the example proxy loses no request while the example scheduler replaces machines", async () => {
  const iad = fleet.host("iad-1");
  await put(fleet.host("fra-1"), "shop", [""]);
  await put(iad, "shop", [""]);
  const scheduler = await startExample(fleet, "scheduler", [iad], ["shop", "3", "iad-1", "127.0.0.1"]);
  await expect.poll(scheduler.output).toBe("started 3 machines, in place of 1\n");
  // Nothing listens there, so requests need their second try.
  await iad.client.transact([
    "INSERT INTO machines (id, app, state, address) VALUES ('dead', 'shop', 'started', '127.0.0.1:1')",
  ]);
  const { url } = await startExampleProxy(fleet, [iad], "shop");
  const answering = async (): Promise<string[]> => {
    const ids = new Set<string>();
    for (let n = 0; n < 20; n++) {
      const response = await fetch(url, n % 2 === 0 ? {} : { method: "POST", body: "x".repeat(1000) });
      expect(response.status).toBe(200);
      ids.add((await response.text()).trim());
    }
    return [...ids].sort();
  };
  const [stopped, ...others] = await answering();
  expect(others).toHaveLength(2);
  await iad.client.transact([["UPDATE machines SET state = 'stopped' WHERE id = ?", [stopped]]]);
  await expect.poll(scheduler.output).toContain(`replaced ${stopped} by `);
  const wanted = [...others, must(/ by (\S+)/.exec(scheduler.output())?.[1], "a new id")].sort().join();
  await until("the new machine serves in place of the old one", async () => (await answering()).join() === wanted);
  await scheduler.stop("SIGINT");
  expect((await iad.client.query("SELECT id FROM machines WHERE app = 'shop'")).rows).toEqual([["dead"]]);
  for (const [name, linesMax] of Object.entries({ proxy: 75, scheduler: 105 }))
    expect(readFileSync(join(EXAMPLES, `${name}.mjs`), "utf8").split("\n").length).toBeLessThanOrEqual(linesMax);
});

test("the example proxy forwards WebSockets, and answers 502 if no machine accepts one", async () => {
  const iad = fleet.host("iad-1");
  const machine = new WebSocketServer({ host: "127.0.0.1", port: 0, path: "/room" });
  onTestFinished(() => machine.close());
  machine.on("connection", (socket, { url = "" }) => {
    socket.on("message", (data: Buffer) => socket.send(`${url} ${data.toString()}`));
  });
  await once(machine, "listening");
  const address = `127.0.0.1:${(machine.address() as AddressInfo).port}`;
  await iad.client.transact([
    ["INSERT INTO machines (id, app, state, address) VALUES ('chat-1', 'chat', 'started', ?)", [address]],
  ]);
  const { url } = await startExampleProxy(fleet, [iad], "chat");
  const open = async (path: string): Promise<WebSocket> => {
    const socket = new WebSocket(url + path);
    await once(socket, "open");
    return socket;
  };

  const first = await open("room?id=7");
  first.send("hello");
  expect(String(await once(first, "message"))).toBe("/room?id=7 hello,false");
  first.terminate();
  await expect.poll(() => machine.clients.size).toBe(0);
  await expect(open("elsewhere")).rejects.toThrow("400");

  const second = await open("room");
  for (const socket of machine.clients) socket.close(4000);
  expect((await once(second, "close"))[0]).toBe(4000);
  machine.close();
  await expect(open("room")).rejects.toThrow("502");
});

test("lists outlast all agents and return to the first one, while rows stay with the next", async () => {
  const [iad, fra] = [fleet.host("iad-1"), fleet.host("fra-1")];
  await Promise.all([put(iad, "home", [""]), put(fra, "home", [""])]);
  // Two clients, so that neither the stream nor the calls return only through the other's trial.
  const [app, patina] = [await follow(connectTo(iad, fra), "home"), connectTo(iad, fra)];
  const orders = async (): Promise<unknown[]> => [
    app.pick()?.region,
    (await patina.endpoints("home")).endpoints[0]?.region,
    (await patina.resolve("home")).regions[0]?.region,
  ];
  await expect.poll(() => app.endpoints.length).toBe(2);
  await iad.kill();
  await expect.poll(orders).toEqual(["fra", "fra", "fra"]);
  await iad.start();
  await expect.poll(orders).toEqual(["iad", "iad", "iad"]);
  expect(await patina.query`SELECT id FROM machines WHERE app = 'home'`).toEqual([{ id: "home-fra-0" }]);

  const retried: PatinaError[] = [];
  const alone = await follow(withOptions(connectTo(iad), { onRetry: (error) => retried.push(error) }), "home");
  await iad.kill();
  await until("it has tried three times", () => retried.length >= 3);
  await untilPicked(alone, { "iad-0": 100 });
  await iad.start();
  await put(iad, "home", ["", ""]);
  await untilPicked(alone, { "iad-0": 50, "iad-1": 50 });
});

test("without routers, a proxy leaves a stopped app, and finds the agent that knows a far one", async () => {
  const [iad, fra, router] = [fleet.host("iad-1"), fleet.host("fra-1"), fleet.host("global-1")];
  await Promise.all([put(iad, "last", [""]), put(fra, "far", [""])]);
  const last = await follow(connectTo(iad), "last");
  await untilPicked(last, { "iad-0": 100 });
  await until("the router has told", async () => (await connectTo(iad).endpoints("last")).complete);
  await router.kill();
  onTestFinished(async () => router.start());
  await until("the router is missed", async () => !(await connectTo(iad).endpoints("last")).complete);
  await iad.client.transact(["UPDATE machines SET state = 'stopped' WHERE app = 'last'"]);
  await untilPicked(last, { none: 100 });
  expect(await connectTo(iad).resolve("last")).toMatchObject({ endpoints: [], complete: false });

  const codes: string[] = [];
  const patina = withOptions(connectTo(iad, fra), { onRetry: ({ code }) => codes.push(code) });
  await untilPicked(await follow(patina, "far"), { "fra-0": 100 });
  expect(codes).toEqual(["app-unknown"]);
});

test("a refused token fails the start, and later is reported while the list stays", async () => {
  const { api, client } = fleet.host("fra-1");
  const ca = readFileSync(join(fleet.authority("fra"), "ca.crt"));
  await expect(followApp(connect(api, { ca, token: "wrong" }), "kept")).rejects.toMatchObject({ status: 401 });
  await put(fleet.host("fra-1"), "kept", [""]);
  const body = { right: "discover", expires_in_seconds: 3600 };
  const { token, id } = await client.request<{ token: string; id: string }>("/v1/tokens", { method: "POST", body });
  const statuses: number[] = [];
  const app = await follow(connect(api, { ca, token, onRetry: ({ status }) => statuses.push(status) }), "kept");
  await untilPicked(app, { "fra-0": 100 });
  await fleet.patina("revoke", "token", id, "--region", "fra");
  await expect.poll(() => statuses).toContain(401);
  await untilPicked(app, { "fra-0": 100 });
});

test("a followed app passes over a router that refuses its token, and ages while its worker is away", async () => {
  const [iad, router] = [fleet.host("iad-1"), fleet.host("global-1")];
  await put(iad, "aged", [""]);
  const ca = ["iad", "global"].map((it) => readFileSync(join(fleet.authority(it), "ca.crt"), "utf8")).join("");
  const statuses: number[] = [];
  const onRetry = ({ status }: PatinaError): void => void statuses.push(status);
  const app = await follow(
    connect([router.api, iad.api], { ca, token: await fleet.token("iad", "read"), onRetry }),
    "aged",
  );
  await until("the agent has stated an age, which is below any estimate", () => app.ageMs < 5000);
  await iad.kill();
  const [killedMs, before] = [performance.now(), statuses.length];
  await until("the router has refused again", () => statuses.slice(before).includes(401));
  expect(performance.now() - killedMs).toBeLessThanOrEqual(app.ageMs);
  await iad.start();
  await put(iad, "aged", ["", ""]);
  await untilPicked(app, { "iad-0": 50, "iad-1": 50 });
});

test("a followed app leaves a worker that is cut off from its region and its router", async () => {
  const [first, second] = [fleet.host("iad-1"), await fleet.add("iad")];
  await put(second, "cut", [""]);
  const app = await follow(connectTo(first, second), "cut");
  await untilPicked(app, { "iad-0": 100 });
  await fleet.cutOff([first]);
  onTestFinished(async () => fleet.heal());
  await second.client.transact(["UPDATE machines SET address = 'moved.test:1' WHERE app = 'cut'"]);
  await until("the list has the new address", () => app.pick()?.host === "moved.test");
});

test(
  "an agent of the last release gives the same routing",
  { ...needsRelease(LAST_RELEASE), timeout: 600_000 },
  async () => expectRightRouting(await fleet.add("iad", { release: buildRelease(LAST_RELEASE) }), "earlier"),
);
