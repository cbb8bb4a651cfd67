/**
 * The shortcuts of `/placement`. A prepared answer never differs from the full one or outlives a change, and an answer that
 * cannot hold all machines leaves nothing out in silence.
 */
import { Resolver } from "node:dns/promises";
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { must } from "@patina/base";
import { DEFAULT_APP, type Fleet, outputOf, runPatina, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { httpOf, startQuietFleet, untilConsistent } from "../testing/fleets.ts";

const MACHINES = 5000;
let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2, fra: 1 });
});

afterAll(async () => fleet.stop());

interface Machine {
  readonly id: string;
  readonly state: string;
}

interface Placement {
  readonly result: string;
  readonly complete: boolean;
  readonly endpoints: readonly { readonly health: string }[];
  readonly regions: readonly { readonly instances: readonly Machine[]; readonly leftOut?: number }[];
}

test("a router's direct route and its framework give the same answer, after every kind of change", async () => {
  const token = await fleet.token("global", "read");
  // An announced body, even an empty one, keeps a request from the direct route.
  const ask = async (query: string, more = {}): Promise<string> => {
    const headers = { authorization: `Bearer ${token}`, ...more };
    const url = `${httpOf(fleet.host("global-1"))}/v1/apps/twice/placement${query}`;
    const [response] = (await once(get(url, { headers }), "response")) as [IncomingMessage];
    return `${response.statusCode} ${response.headers["content-type"]} ${await text(response)}`;
  };
  const changes: [region: string, sql: string, shows: RegExp][] = [
    [
      "iad",
      "INSERT INTO machines (id, app, state, address) VALUES ('t1', 'twice', 'started', '10.0.0.1:80')",
      /10.0.0.1/,
    ],
    ["iad", "UPDATE machines SET meta = '{\"city\": \"Zürich\"}' WHERE id = 't1'", /Zürich/],
    [
      "fra",
      "INSERT INTO machines (id, app, state, address) VALUES ('t2', 'twice', 'started', '10.0.0.2:80')",
      /10.0.0.2/,
    ],
    ["iad", "UPDATE machines SET state = 'stopped' WHERE id = 't1'", /stopped/],
    ["fra", "DELETE FROM machines WHERE id = 't2'", /^(?!.*t2)/],
    ["iad", "DELETE FROM machines WHERE id = 't1'", /^404/],
  ];
  for (const [region, sql, shows] of changes) {
    await fleet.client(`${region}-1`).transact([[sql, []]]);
    await untilConsistent(fleet);
    expect(await ask("?near=fra")).toMatch(shows); // The text of the last round must not be given again.
    for (const query of ["?near=fra", "?near=iad", "?regions=fra", "?near=iad&require=live"]) {
      const answers = [await ask(query), await ask(query), await ask(query, { "content-length": "0" })];
      expect(answers).toEqual(Array(3).fill(answers[2]));
    }
  }
  const counted = await fleet
    .host("global-1")
    .metric("patina_http_request_seconds_count", 'route="GET /v1/apps/:app/placement"');
  expect(counted).toBeGreaterThanOrEqual(changes.length * 13);
});

async function askWorker(name: string): Promise<Placement> {
  const response = await fleet.host("iad-1").fetch(`/v1/apps/${name}/placement`);
  expect(response.status).toBe(200);
  return (await response.json()) as Placement;
}

async function untilPassing(count: number): Promise<void> {
  await until(`the prepared answer has ${count} passing machines`, async () => {
    return (await askWorker(DEFAULT_APP)).endpoints.filter(({ health }) => health === "passing").length === count;
  });
  // A name that needs decoding takes the long way.
  const encoded = `%${DEFAULT_APP.charCodeAt(0).toString(16)}${DEFAULT_APP.slice(1)}`;
  await expect
    .poll(async () => JSON.stringify(await askWorker(encoded)) === JSON.stringify(await askWorker(DEFAULT_APP)))
    .toBe(true);
}

test("a worker's prepared answer follows starts, stops and drains at another worker", async () => {
  await fleet.machines.spread(DEFAULT_APP, 4, fleet.hosts("iad"));
  await fleet.untilEqual("iad");
  await untilPassing(4);
  const added = await fleet.machines.spread(DEFAULT_APP, 2, [must(fleet.workers[1], "a worker")]);
  await untilPassing(6);
  await fleet.machines.stop(added);
  await untilPassing(4);
  await outputOf(runPatina(["workers", "drain", "iad-2", "--region", "iad"], fleet.env));
  await untilPassing(2);
  await outputOf(runPatina(["workers", "resume", "iad-2", "--region", "iad"], fleet.env));
  await untilPassing(4);
});

async function add(app: string, count: number, state: (n: number) => string): Promise<void> {
  const rows = Array.from(
    { length: count },
    (_, n) =>
      [
        "INSERT INTO machines (id, app, state, address) VALUES (?, ?, ?, ?)",
        [`${app}-${n}`, app, state(n), `10.0.${n >> 8}.${n & 255}:80`],
      ] as const,
  );
  for (let from = 0; from < count; from += 1000) {
    await fleet.client("iad-1").transact(rows.slice(from, from + 1000).map(([sql, params]) => [sql, [...params]]));
  }
}

test("the started machine among thousands is listed first, and the answer says what it lacks", async () => {
  const states = ["destroyed", "stopped", "created"];
  await add("shop", MACHINES, (n) => (n === 4321 ? "started" : must(states[n % 3], "a state")));
  const living = MACHINES - Math.ceil(MACHINES / 3); // Destroyed machines are history, and do not count as left out.
  let found: Placement | undefined;
  await until(
    "the router has all of them",
    async () => {
      found = await fleet.client("global-1").request<Placement>("/v1/apps/shop/placement", { accept: [404, 503] });
      const [region] = found.regions;
      return (region?.instances.length ?? 0) + (region?.leftOut ?? 0) === living;
    },
    30_000,
  );
  expect([found?.result, found?.complete]).toEqual(["found", false]);
  expect(found?.regions[0]?.instances[0]).toMatchObject({ id: "shop-4321", state: "started" });

  await fleet.untilEqual("iad");
  const listed: string[] = [];
  for (let after: string | null = ""; after !== null;) {
    const query: string = after === "" ? "" : `&after=${after}`;
    const page: { machines: Machine[]; next?: string; left_out?: number } = await fleet
      .client("iad-2")
      .request(`/v1/apps/shop/instances?limit=700${query}`);
    listed.push(...page.machines.map(({ id }) => id));
    expect(listed.length + (page.left_out ?? 0)).toBe(MACHINES);
    after = page.next ?? null;
  }
  expect([listed.length, new Set(listed).size]).toEqual([MACHINES, MACHINES]);
  await expect(fleet.client("iad-2").request("/v1/apps/shop/instances?after=x")).rejects.toMatchObject({
    code: "bad-request",
  });
});

test("a region's list of machines waits for a write, and names its generation even for an absent app", async () => {
  const sql = "INSERT INTO machines (id, app, state, address) VALUES ('w1', 'awaited', 'started', '10.0.0.1:80')";
  const { actor_id: origin, version } = await fleet.client("iad-1").transact([sql]);
  const instancesAt = async (agent: string): Promise<unknown> =>
    fleet
      .client(agent)
      .request(`/v1/apps/awaited/instances?wait=${origin}:${version}&wait_ms=20000`, { accept: [404] });

  expect(await instancesAt("iad-2")).toMatchObject({
    generation: 1,
    class: "serving",
    waited: true,
    machines: [{ id: "w1" }],
  });
  expect(await instancesAt("fra-1")).toMatchObject({ code: "app-absent", region: "fra", generation: 1, waited: false });
});

test("200 DNS queries reach each of 40 started machines", async () => {
  await add("busy", 40, () => "started");
  const resolver = new Resolver();
  resolver.setServers([fleet.host("global-1").dns]);
  const name = "busy.patina.internal";
  await until("the DNS has the app", async () =>
    resolver.resolve4(name).then(
      (found) => found.length === 16,
      () => false,
    ),
  );
  const first = new Set<string>();
  for (let query = 0; query < 200; query++) first.add(must((await resolver.resolve4(name))[0], "an address"));
  expect(first.size).toBe(40);
  const metrics = await fleet.host("global-1").client.text("/metrics");
  expect(Number(/^patina_dns_left_out_total (\d+)$/m.exec(metrics)?.[1])).toBeGreaterThanOrEqual(200 * 24);
});

test("a placement keeps the machines that pass, when most are drained", async () => {
  await fleet.machines.spread("wide", 1100, [fleet.host("iad-1")]);
  await fleet.machines.spread("wide", 100, [fleet.host("iad-2")]);
  await fleet.client("iad-1").request("/v1/workers/iad-1/drain", { method: "POST" });
  for (const { client } of fleet.hosts()) {
    const placement = async () =>
      client.request<{ endpoints?: unknown[] }>("/v1/apps/wide/placement", { accept: [404, 503] });
    await until("the 100 that pass are listed", async () => (await placement()).endpoints?.length === 100);
  }
});
