/** `patina move` takes a machine to another worker or region. */
import { type Fleet, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.js";

let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2, lhr: 1 });
}, 90_000);

afterAll(async () => fleet.stop());

interface Endpoint {
  readonly id: string;
  readonly region: string;
  readonly host: string;
}

interface Placement {
  readonly endpoints?: readonly Endpoint[];
}

async function placementOf(app: string): Promise<Placement> {
  return fleet.client("global-1").request<Placement>(`/v1/apps/${app}/placement`, { accept: [404, 503] });
}

const endpointsOf = async (app: string): Promise<readonly Endpoint[] | undefined> => (await placementOf(app)).endpoints;

async function start(id: string, app: string, worker: string): Promise<void> {
  const sql = "INSERT INTO machines (id, app, worker, state, address) VALUES (?, ?, ?, 'started', '10.0.0.1:80')";
  await fleet.client(worker).transact([[sql, [id, app, worker]]]);
  await until("it is found", async () => (await endpointsOf(app))?.length === 1);
}

const rowsIn = async (agent: string, id: string): Promise<unknown[][]> =>
  (await fleet.client(agent).query(`SELECT worker, address FROM machines WHERE id = '${id}'`)).rows;

test("a machine moves to a worker of its region, of another one, and back", { timeout: 60_000 }, async () => {
  await start("m-1", "web", "iad-1");
  for (const [to, address] of [
    ["iad-2", "10.0.0.2:80"],
    ["lhr-1", "10.1.0.3:80"],
    ["iad-1", "10.0.0.4:80"],
  ] as const) {
    const { status, stderr, stdout } = await fleet.patina("move", "m-1", "--to", to, "--set", `address=${address}`);
    expect([status, stderr.includes("error"), stdout]).toEqual([
      0,
      false,
      `m-1 runs on ${to} in ${to.slice(0, 3)}. Stop it on its old worker.\n`,
    ]);
    const others = to.startsWith("iad") ? "lhr-1" : "iad-1";
    expect([await rowsIn(to, "m-1"), await rowsIn(others, "m-1")]).toEqual([[[to, address]], []]);
    await until("the router has it", async () => (await endpointsOf("web"))?.[0]?.host === address.split(":")[0]);
  }
});

test("the old worker cannot write the machine again, and learns where it went", async () => {
  await start("m-2", "old", "iad-2");
  await fleet.patina("move", "m-2", "--to", "lhr-1");
  const again = "INSERT INTO machines (id, app, worker, state) VALUES ('m-2', 'old', 'iad-2', 'started')";
  await expect(fleet.client("iad-2").transact([again])).rejects.toMatchObject({
    code: "not-owner",
    message: expect.stringContaining("moved to region lhr"),
  });
});

test.each([
  [["m-none", "--to", "iad-1"], "no region that answered has a machine m-none"],
  [["m-1", "--to", "mars-1"], "no region has a worker mars-1"],
  [["m-1", "--to", "iad-1", "--set", "address"], "--set address has no value"],
  [["m-1", "--to", "iad-1", "--table", "notes"], "machines cannot move in table notes"],
])("%j is refused with the reason", async (words, message) => {
  const { status, stderr } = await fleet.patina("move", ...words);
  expect([status === 0, stderr]).toEqual([false, expect.stringContaining(message)]);
});
