/** `/v1/watch` over real sockets, with messages in any order and a client that does not read. */
import { once } from "node:events";
import { serveApi, type Port } from "@patina/api";
import { defaultEndpointRules as rules } from "@patina/endpoints";
import { Hono } from "hono";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { WebSocket } from "ws";
import { type ServedRegion, serveRegion } from "../testing/served-region.ts";
import { defaultWatchLimits, Watches } from "./watches.ts";
import { watchSocket } from "./watch-socket.ts";

let region: ServedRegion;
let watches: Watches;
let server: Port;
let socket: WebSocket;
let received: unknown[];
let isOff: boolean;

beforeEach(async () => {
  isOff = false;
  region = await serveRegion();
  watches = new Watches({ view: region.router.view, rules, isOff: () => isOff });
  const sockets = new Map([["/v1/watch", watchSocket(watches)]]);
  server = await serveApi(new Hono(), { host: "127.0.0.1", port: 0 }, { sockets });
  received = [];
  socket = new WebSocket(`ws://127.0.0.1:${server.port}/v1/watch`);
  socket.on("message", (data: Buffer) => received.push(JSON.parse(data.toString())));
  await once(socket, "open");
});

afterEach(async () => {
  socket.terminate();
  await server.close();
  watches.close();
  await region.close();
});

function send(...texts: readonly string[]): void {
  for (const text of texts) socket.send(text);
}

const watch = (app: string): string => JSON.stringify({ watch: app });
const unwatch = (app: string): string => JSON.stringify({ unwatch: app });

test("watching an app again before the first watch has opened gives one stream, and leaves none behind", async () => {
  region.place("web", [{ id: 1 }]);
  send(watch("web"), unwatch("web"), watch("web"));
  await vi.waitFor(() => expect([received.length, watches.watchers]).toEqual([1, 1]), 20_000);
  region.place("web", [{ id: 1 }, { id: 2 }]);
  send(watch("other"));
  await vi.waitFor(() => expect(received).toContainEqual(expect.objectContaining({ app: "other" })), 20_000);
  await vi.waitFor(
    () => expect(received).toContainEqual(expect.objectContaining({ region: expect.anything() })),
    20_000,
  );
  const ofWeb = received.filter((event) => (event as { app?: string }).app === "web");
  expect(ofWeb).toMatchObject([{ snapshot: {} }, { region: { instances: [{}, {}] } }]);
  socket.close();
  await vi.waitFor(() => expect(watches.watchers).toBe(0), 20_000);
});

test("a client that sends invalid messages and does not read is disconnected", async () => {
  const inTime = { timeout: 20_000 };
  send(watch("web"));
  await vi.waitFor(() => expect(watches.watchers).toBe(1), inTime);
  // A failed write can close the socket even while it is paused.
  const closed = once(socket, "close");
  socket.pause();
  const sender = setInterval(() => send(...Array<string>(5000).fill("?")), 1);
  // The refusals must first fill the kernel's buffers, which takes seconds of CPU time.
  await vi.waitFor(() => expect(watches.watchers).toBe(0), { timeout: 120_000 }).finally(() => clearInterval(sender));
  socket.resume();
  await closed;
});

test("a refusal has a remedy", async () => {
  const hint = expect.any(String);
  send(...Array.from({ length: 501 }, (_, i) => watch(`app-${i}`)));
  await vi.waitFor(
    () => expect(received).toContainEqual({ error: expect.objectContaining({ code: "too-many", hint }) }),
    20_000,
  );
  isOff = true;
  send(unwatch("app-0"), watch("off"));
  const error = expect.objectContaining({ code: "switched-off", hint });
  await vi.waitFor(() => expect(received).toContainEqual({ app: "off", error }), 20_000);
});

test("a watch that gives way to another caller says so, and the socket's others go on", async () => {
  const inTime = { timeout: 20_000 };
  for (const app of ["first", "web"]) region.place(app, [{ id: 1 }]);
  send(watch("first"), watch("web"));
  await vi.waitFor(() => expect(received).toHaveLength(2), inTime);
  for (let open = 2; open < defaultWatchLimits.watchersMax; open++) await watches.open("web", undefined);
  await watches.open("web", undefined, "other");
  region.place("web", [{ id: 2 }]);
  await vi.waitFor(() => expect(received).toHaveLength(4), inTime);
  expect(received.slice(2)).toMatchObject([
    { app: "first", error: { code: "too-many" } },
    { app: "web", region: {} },
  ]);
});
