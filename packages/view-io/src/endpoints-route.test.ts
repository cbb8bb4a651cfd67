/** `/endpoints` over HTTP: its filters, its ETag, and that prepared answers equal fresh ones. */
import { type Port, problemResponse, serveApi } from "@patina/api";
import { API } from "@patina/contract";
import { defaultEndpointRules as rules } from "@patina/endpoints";
import { Hono } from "hono";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { addEndpointsRoute } from "./endpoints-route.ts";
import { type ServedRegion, serveRegion } from "./testing/served-region.ts";

let region: ServedRegion;
let server: Port;
let framed: number;

const machine = (id: string, tags = "", state = "started") => ({
  id,
  state,
  tags,
  address: `10.0.0.1:${80 + id.length}`,
});

beforeEach(async () => {
  region = await serveRegion();
  region.place("web", [
    machine("b", "Blue, edge"),
    machine("é", '["blue"]'),
    machine("a"),
    machine("stopped", "blue", "stopped"),
  ]);
  framed = 0;
  const app = new Hono()
    .use(async (_, next) => (++framed > 0 ? next() : undefined))
    .onError((thrown) => problemResponse(thrown));
  const direct = addEndpointsRoute(app, { view: region.router.view, rules, seed: "agent" });
  server = await serveApi(app, { host: "127.0.0.1", port: 0 }, { direct });
});

afterEach(async () => {
  await server.close();
  await region.close();
});

async function get(path: string, headers: Record<string, string> = {}): Promise<Response> {
  return fetch(`http://127.0.0.1:${server.port}/v1/apps/${path}`, { headers });
}

async function idsOf(query: string): Promise<string[] | undefined> {
  return API.getEndpoints
    .answer()
    .parse(await (await get(`web/endpoints${query}`)).json())
    .endpoints?.map(({ id }) => id);
}

test("lists the started machines, by tags and by number", async () => {
  expect(await idsOf("")).toEqual(["a", "b", "é"]);
  expect([await idsOf("?tag=BLUE"), await idsOf("?tag=blue&tag=edge"), await idsOf("?tag=red")]).toEqual([
    ["b", "é"],
    ["b"],
    [],
  ]);
  const two = await idsOf("?nearest=2");
  expect([two?.length, await idsOf("?nearest=1")]).toEqual([2, two?.slice(0, 1)]);
  expect([await idsOf("?regions=iad"), await idsOf("?regions=iad,new")]).toEqual([
    ["a", "b", "é"],
    ["a", "b", "é"],
  ]);
  expect([(await get("web/endpoints?regions=typo")).status, await idsOf("?regions=IAD")]).toEqual([503, undefined]);
});

test("a repeated question is answered in front of the framework, with the same text and tag, until the app changes", async () => {
  await vi.waitFor(async () => {
    const before = framed;
    await get("web/endpoints");
    expect(framed).toBe(before);
  }, 20_000);
  const [direct, fresh] = [await get("web/endpoints"), await get("web/endpoints?")];
  const etag = direct.headers.get("etag") ?? "";
  expect([{ ...((await direct.json()) as object), ageMs: 0 }, etag]).toEqual([
    { ...((await fresh.json()) as object), ageMs: 0 },
    fresh.headers.get("etag"),
  ]);
  for (const path of ["web/endpoints", "web/endpoints?near=iad"]) {
    const { status, headers } = await get(path, { "if-none-match": `"other", ${etag}` });
    expect([status, Number(headers.get("patina-age-ms")) > 0]).toEqual([304, true]);
  }
  region.place("web", [machine("c")]);
  await vi.waitFor(async () => expect(await idsOf("")).toEqual(["c"]), 20_000);
  expect((await get("web/endpoints", { "if-none-match": etag })).status).toBe(200);
});

test("an absent app is 404, and one without a word of its region 503, with no list", async () => {
  expect([(await get("nobody/endpoints")).status, await idsOf("")]).toEqual([404, ["a", "b", "é"]]);
  await region.server.close();
  region.place("late", [machine("x")]);
  const unknown = await get("late/endpoints");
  expect([unknown.status, await unknown.json()]).toEqual([
    503,
    expect.not.objectContaining({ endpoints: expect.anything() }),
  ]);
  await vi.waitFor(async () => expect((await get("web/endpoints?max_age=0.5")).status).toBe(503), 20_000);
  expect(await (await get("web/endpoints")).json()).toMatchObject({
    complete: false,
    endpoints: [{}, {}, {}],
    missing: [{ region: "iad" }],
  });
});

test("max_age leaves out a late worker's machines, but a silent region's age is that of all its workers", async () => {
  const machines = [{ ...machine("a", "primary"), worker: "late" }, machine("bb")];
  region.place("web", machines, { age_ms: 60_000, late_workers: ["late"] });
  // The second answer is a prepared one.
  for (const strict of [await get("web/endpoints?max_age=30"), await get("web/endpoints?max_age=30")]) {
    const { ageMs, ...list } = API.getEndpoints.answer().parse(await strict.json());
    expect(list).toMatchObject({ complete: false, endpoints: [{ id: "bb" }], missing: [{ region: "iad" }] });
    expect(ageMs).toBeLessThanOrEqual(30_000);
  }
  expect([await idsOf(""), await idsOf("?max_age=600")]).toEqual(Array(2).fill(["a", "bb"]));
  expect((await get("web/endpoints?max_age=30&tag=primary")).status).toBe(503);
  await region.server.close();
  await vi.waitFor(async () => expect((await get("web/endpoints?max_age=30")).status).toBe(503), 20_000);
});

test.each(["tags=blue", "nearest=0", "nearest=x", "max_age=-1", "near=91,0"])(
  "%s is refused with a remedy",
  async (query) => {
    expect(await (await get(`web/endpoints?${query}`)).json()).toMatchObject({
      code: "bad-request",
      hint: expect.any(String),
    });
  },
);
