/** An app with more machines than an answer holds: nothing is left out silently. */
import { Resolver } from "node:dns/promises";
import { must } from "@patina/base";
import { type Fleet, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.js";

const MACHINES = 5000;
let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2 });
});

afterAll(async () => fleet.stop());

interface Machine {
  readonly id: string;
  readonly state: string;
}

interface Placement {
  readonly result: string;
  readonly complete: boolean;
  readonly regions: readonly { readonly instances: readonly Machine[]; readonly leftOut?: number }[];
}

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
