/** Consul's routes and Prometheus' targets at real agents of both tiers, while workers and regions fail. */
import { type Fleet, withoutTls } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { NEEDS_EXAMPLES, replay } from "../testing/consul-replay.ts";
import { startQuietFleet } from "../testing/fleets.ts";

const SOON = { timeout: 40_000 };
let fleet: Fleet;
let router: string;

const add = async (worker: string, id: string, state: string, tags = "", meta = ""): Promise<unknown> => {
  const sql =
    "INSERT INTO machines (id, app, worker, state, address, tags, meta) VALUES (?, ?, ?, ?, '127.0.0.9:80', ?, ?)";
  return fleet.client(worker).transact([[sql, [id, id.split("-")[0], worker, state, tags, meta]]]);
};

async function ids(query: string, base = router): Promise<string | number> {
  const response = await fetch(`${base}/v1/health/service/${query}`);
  return response.ok
    ? ((await response.json()) as { Service: { ID: string } }[]).map(({ Service }) => Service.ID).join()
    : response.status;
}

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 3, fra: 1 }, { "consul.anonymous": "read" });
  router = withoutTls(fleet.host("global-1").consul);
  await fleet.host("iad-3").restart({ "consul.anonymous": undefined, prometheus: undefined });
  await add("iad-1", "web-1", "started", '["http","v1"]', '{"version":"1"}');
  await add("iad-2", "web-2", "stopped", "http, v2", '{"version":2}');
  await add("iad-2", "db-1", "started");
  await add("fra-1", "web-3", "started");
  await add("fra-1", "web-4", "destroyed");
  await add("fra-1", "far-1", "started", "[broken", "{broken");
});

afterAll(async () => fleet.stop());

test("a router lists all regions, or the named one", async () => {
  await expect.poll(async () => [await ids("web"), await ids("far")], SOON).toEqual(["web-3,web-1,web-2", "far-1"]);
  expect([
    await ids("web?passing"),
    await ids("web?dc=fra"),
    await ids("web?dc=global&tag=V2"),
    await ids("none"),
  ]).toEqual(["web-3,web-1", "web-3", "web-2", ""]);
  expect(await fleet.client("global-1").request("/v1/discovery/prometheus?app=web&region=iad&port=9100")).toEqual([
    {
      targets: ["127.0.0.9:9100"],
      labels: expect.objectContaining({
        __meta_patina_id: "web-1",
        __meta_patina_tags: ",http,v1,",
        __meta_patina_column_cpus: "0",
      }),
    },
  ]);
  await expect(fleet.client("iad-3").request("/v1/discovery/prometheus")).rejects.toMatchObject({
    code: "switched-off",
  });
});

test("a regional agent answers like Consul", NEEDS_EXAMPLES, async () => {
  const base = withoutTls(fleet.host("iad-1").consul);
  await expect.poll(async () => ids("web", base), SOON).toBe("web-1,web-2");
  const adapt = (path: string): string =>
    path.replace("dc1", "iad").replace("beta", "iad-2").replace("rack:r2", "region:iad&filter=Node==iad-2");
  expect(await replay(base, false, adapt)).toEqual({ replayed: 60, differences: [] });
});

test("a blocking query returns for its own changes only", async () => {
  const path = `${router}/v1/health/service/db`;
  const index = (await fetch(path)).headers.get("x-consul-index");
  const waiting = ids(`db?index=${index}`);
  await fleet.client("iad-2").transact(["UPDATE machines SET cpus = 4 WHERE app = 'db'"]);
  await add("iad-2", "other-1", "started");
  await expect.poll(async () => ids("other"), SOON).toBe("other-1");
  expect((await fetch(`${path}?index=${index}&wait=50ms`)).headers.get("x-consul-index")).toBe(index);
  await add("iad-3", "db-2", "started");
  expect(await waiting).toBe("db-1,db-2");
});

test.each([
  "address = '127.0.0.9:81'",
  "address = '127.0.0.8:81'",
  `meta = '{"colour":"blue"}'`,
  "tags = 'v3'",
  "state = 'stopped'",
])("a client that watches only the checks sees %s", async (change) => {
  const withoutIndexes = async (response: Response): Promise<string> =>
    (await response.text()).replaceAll(/"ModifyIndex":\d+/g, "");
  const path = `${router}/v1/health/state/any`;
  await fleet
    .client("iad-1")
    .transact([
      "INSERT OR IGNORE INTO machines (id, app, worker, state, address) VALUES ('x-1', 'x', 'iad-1', 'started', '127.0.0.9:80')",
    ]);
  await expect.poll(async () => ids("x"), SOON).toBe("x-1");
  const before = await fetch(path);
  const waiting = fetch(`${path}?index=${before.headers.get("x-consul-index")}&wait=20s`);
  await fleet.client("iad-1").transact([`UPDATE machines SET ${change} WHERE id = 'x-1'`]);
  expect(await withoutIndexes(await waiting)).not.toBe(await withoutIndexes(before));
});

test("a name finds the app that differs only in case, unless one is spelt exactly so", async () => {
  const indexNow = async (): Promise<number> =>
    Number((await fetch(`${router}/v1/health/service/redis`)).headers.get("x-consul-index"));
  const changes = [
    ["Redis-1", async () => add("iad-1", "Redis-1", "started")],
    ["redis-1", async () => add("iad-1", "redis-1", "started")],
    ["Redis-1", async () => fleet.client("iad-1").transact(["DELETE FROM machines WHERE id = 'redis-1'"])],
  ] as const;
  for (const [id, change] of changes) {
    const index = await indexNow();
    const waiting = ids(`redis?index=${index}&wait=20s`);
    await change();
    expect([await waiting, await ids("redis"), await ids("Redis")]).toEqual([id, id, "Redis-1"]);
    expect(await indexNow()).toBeGreaterThan(index);
  }
});

test("a prepared answer equals that of the routes, headers included", async () => {
  await add("iad-1", "text-1", "started", "größe");
  await expect.poll(async () => ids("text"), SOON).toBe("text-1");
  const whole = async (path: string): Promise<unknown> => {
    const response = await fetch(`${router}/v1/${path}`);
    return [response.status, [...response.headers].filter(([name]) => name !== "date"), await response.text()];
  };
  const paths = ["health/service/web?passing", "health/checks/web?cached", "catalog/service/text?stale"];
  for (const path of [...paths, "health/service/none?passing", "health/service/web?dc=none"])
    expect(await whole(path)).toEqual(await whole(`${path}&index=0`));
});

test("a read of a key waits like a blocking query, and a write is refused", async () => {
  const beganMs = performance.now();
  const key = await fetch(`${router}/v1/kv/app/colour?index=1&wait=300ms`);
  expect(performance.now() - beganMs).toBeGreaterThan(290);
  expect([key.status, key.headers.get("x-consul-index"), await key.text()]).toEqual([404, "1", ""]);
  expect((await fetch(`${router}/v1/kv/app/colour`, { method: "PUT", body: "blue" })).status).toBe(404);
});

test("the listener asks for a token, and refuses pages of other sites", async () => {
  const base = withoutTls(fleet.host("iad-3").consul);
  const { id, token } = await fleet.client("iad-3").request<{ id: string; token: string }>("/v1/tokens", {
    method: "POST",
    body: { right: "read", expires_in_seconds: 600 },
  });
  // The second path has prepared answers.
  const statuses = async (headers: Record<string, string>, query = ""): Promise<number[]> =>
    Promise.all(
      ["catalog/services", "health/service/web"].map(
        async (path) => (await fetch(`${base}/v1/${path}${query}`, { headers })).status,
      ),
    );
  const [consul, bearer] = [{ "x-consul-token": token }, { authorization: `Bearer ${token}` }];
  await expect.poll(async () => statuses(consul), SOON).toEqual([200, 200]);
  expect([await statuses(bearer), await statuses({}, `?token=${token}`)].flat()).toEqual([200, 200, 200, 200]);
  for (const refused of [{}, { ...bearer, "x-consul-token": "wrong" }, { ...consul, origin: "https://example.org" }])
    expect(await statuses(refused)).toEqual([403, 403]);
  await fleet.client("iad-3").request(`/v1/tokens/${id}`, { method: "DELETE" });
  await expect.poll(async () => statuses(consul), SOON).toEqual([403, 403]);
});

test("a dead worker's machines fail, unless they are an app's last ones", async () => {
  await fleet.host("iad-2").kill();
  await expect.poll(async () => ids("db?passing"), SOON).toBe("db-2");
  expect([await ids("db"), await ids("other?passing")]).toEqual(["db-1,db-2", "other-1"]);
});

test("a dead region keeps its machines, and is unknown to a new router, never empty", async () => {
  await fleet.killAgents("fra");
  await expect
    .poll(
      async () => Number((await fetch(`${router}/v1/health/service/far`)).headers.get("x-consul-lastcontact")),
      SOON,
    )
    .toBeGreaterThan(0);
  expect(await ids("far")).toBe("far-1");
  await fleet.host("global-1").restart();
  await expect.poll(async () => ids("web"), SOON).toBe("web-1,web-2");
  expect(await ids("far")).toBe(500);
  await expect(fleet.client("global-1").request("/v1/discovery/prometheus")).rejects.toMatchObject({
    code: "not-ready",
  });
  expect(await fleet.client("global-1").request("/v1/discovery/prometheus?app=db&all=true")).toHaveLength(2);
});

test("a new router gets every app of a large region", async () => {
  const numbers = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 2500)";
  await fleet
    .client("iad-1")
    .transact([`INSERT INTO machines (id, app, address) ${numbers} SELECT i, 'many-' || i, 'host:1' FROM n`]);
  await fleet.host("global-1").restart();
  await expect
    .poll(async () => (await (await fetch(`${router}/v1/catalog/services`)).text()).match(/many-/g)?.length, SOON)
    .toBe(2500);
});
