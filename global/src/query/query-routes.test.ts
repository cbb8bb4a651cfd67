/** Many concurrent queries to a region that never answers. */
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { problemResponse } from "@patina/api";
import { SmallFleet } from "@patina/router/testing";
import { Hono } from "hono";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { addQueryRoutes } from "./query-routes.ts";

/** The limit of the routes. */
const QUERIES_MAX = 64;

let silent: Server;
let app: Hono;
let isOff: boolean;

beforeEach(async () => {
  silent = createServer(() => undefined);
  await once(silent.listen(0, "127.0.0.1"), "listening");
  isOff = false;
  const fleet = new SmallFleet();
  const apis = [`http://127.0.0.1:${(silent.address() as AddressInfo).port}`];
  fleet.regions.set("iad", { region: "iad", generation: 1, heartbeatMs: 0, apis, apps: 0 });
  app = new Hono();
  app.onError((thrown) => problemResponse(thrown));
  addQueryRoutes(app, { memoryIndex: fleet, router: fleet.addRouter(), isOff: () => isOff });
});

afterEach(() => {
  silent.close().closeAllConnections();
});

const query = async (more = ""): Promise<Response> =>
  app.request(`/v1/queries?scope=all${more}`, { method: "POST", body: JSON.stringify("SELECT 1") });

test("a burst is limited, and a finished query makes room", async () => {
  const responses = await Promise.all(Array.from({ length: QUERIES_MAX + 6 }, async () => query()));
  const refused = responses.filter(({ status }) => status === 429);
  expect(refused).toHaveLength(6);
  expect(await refused[0]?.json()).toMatchObject({ code: "too-many", hint: expect.any(String) });
  const taken = responses.filter(({ status }) => status === 200);
  await taken.pop()?.body?.cancel();
  await vi.waitFor(async () => {
    const again = await query();
    expect(again.status).toBe(200);
    taken.push(again);
  }, 20_000);
  await Promise.all(taken.map(async ({ body }) => body?.cancel()));
});

test("every refusal has a remedy", async () => {
  const hint = expect.any(String);
  expect(await (await query("&timeout=soon")).json()).toMatchObject({ code: "bad-request", hint });
  isOff = true;
  expect(await (await query()).json()).toMatchObject({ code: "switched-off", hint });
});
