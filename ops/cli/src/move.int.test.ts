/** Machines move between workers and regions while agents are killed. A client always finds each of them once. */
import { must } from "@patina/base";
import { moveMachine } from "@patina/fleet";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startTestFleet, type TestFleet, until } from "./testing/fleet.js";

let running: TestFleet;

beforeAll(async () => {
  running = await startTestFleet(["iad", "lhr"]);
}, 90_000);

afterAll(async () => running.stop(), 60_000);

interface Endpoint {
  readonly id: string;
  readonly region: string;
  readonly host: string;
}

interface Placement {
  readonly endpoints?: readonly Endpoint[];
  readonly regions: readonly { readonly hosts?: Readonly<Record<string, object>> }[];
}

async function placementOf(app: string): Promise<Placement> {
  return running.client("global-1").request<Placement>(`/v1/apps/${app}/placement`, { accept: [404, 503] });
}

const endpointsOf = async (app: string): Promise<readonly Endpoint[] | undefined> => (await placementOf(app)).endpoints;

async function start(id: string, app: string, worker: string): Promise<void> {
  const sql = "INSERT INTO machines (id, app, worker, state, address) VALUES (?, ?, ?, 'started', '10.0.0.1:80')";
  await running.client(worker).transact([[sql, [id, app, worker]]]);
  await until("it is found", async () => (await endpointsOf(app))?.length === 1);
}

const countOf = async (agent: string, where: string): Promise<number> =>
  Number(
    (await running.client(agent).query(`SELECT count(*) FROM machines WHERE app = 'busy' AND ${where}`)).rows[0]?.[0],
  );
const rowsIn = async (agent: string, id: string): Promise<unknown[][]> =>
  (await running.client(agent).query(`SELECT worker, address FROM machines WHERE id = '${id}'`)).rows;

test("a machine moves to a worker of its region, of another one, and back", { timeout: 60_000 }, async () => {
  await start("m-1", "web", "iad-1");
  for (const [to, address] of [
    ["iad-2", "10.0.0.2:80"],
    ["lhr-3", "10.1.0.3:80"],
    ["iad-1", "10.0.0.4:80"],
  ] as const) {
    const { status, stderr, stdout } = await running.patina("move", "m-1", "--to", to, "--set", `address=${address}`);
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
  await running.patina("move", "m-2", "--to", "lhr-1");
  const again = "INSERT INTO machines (id, app, worker, state) VALUES ('m-2', 'old', 'iad-2', 'started')";
  await expect(running.client("iad-2").transact([again])).rejects.toMatchObject({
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
  const { status, stderr } = await running.patina("move", ...words);
  expect([status === 0, stderr]).toEqual([false, expect.stringContaining(message)]);
});

test(
  "100 machines move while agents are killed, and every answer has each of them once",
  { timeout: 240_000 },
  async () => {
    const workers = ["iad-1", "iad-2", "iad-3", "lhr-1", "lhr-2", "lhr-3"];
    const pick = (n: number): string => must(workers[n % workers.length], "a worker");
    const ids = Array.from({ length: 100 }, (_, n) => `b-${n}`);
    const insert =
      "INSERT INTO machines (id, app, worker, state, address) VALUES (?, 'busy', ?, 'started', '10.0.0.1:80')";
    for (const [n, id] of ids.entries()) await running.client(pick(n)).transact([[insert, [id, pick(n)]]]);
    await until("all are found", async () => (await placementOf("busy")).endpoints?.length === ids.length);
    const wrong: string[] = [];
    let [isOver, looks] = [false, 0];
    const looking = (async () => {
      for (; !isOver; looks++) {
        const { endpoints = [], regions } = await placementOf("busy");
        const found = new Set(endpoints.map(({ id }) => id)).size;
        // The machines of a worker that is down are missing until it is back.
        const isWhole = regions.every(({ hosts = {} }) => Object.keys(hosts["worker"] ?? {}).length === 0);
        if (found !== endpoints.length || found === 0 || (isWhole && found < ids.length))
          wrong.push(`${found} of ${endpoints.length}`);
        await new Promise((resolve) => setTimeout(resolve, 100));
      }
    })();
    const { fleet } = running.fleet.layout;
    const move = async (id: string, to: string): Promise<unknown> =>
      moveMachine({ fleet, id, to, table: "machines", set: { address: "10.9.9.9:80" }, say: () => undefined });
    const lanes = Array.from({ length: 4 }, async (_, lane) => {
      for (let n = lane; n < ids.length; n += 4)
        await move(must(ids[n], "a machine"), pick(n * 5 + 2)).catch(() => undefined);
    });
    for (let kills = 0; kills < 8; kills++) {
      await running.fleet.supervisor.kill(pick(kills * 5));
      running.fleet.supervisor.start(pick(kills * 5));
      await running.fleet.supervisor.ready();
    }
    await Promise.all(lanes);
    isOver = true;
    await looking;
    expect([wrong, looks > 20]).toEqual([[], true]);
    // A move that was interrupted goes on where it stopped.
    for (const [n, id] of ids.entries()) await move(id, pick(n * 5 + 2));
    const rows = await Promise.all(
      ["iad-1", "lhr-1"].map(async (agent) => {
        await until("its region has the moves", async () => (await countOf(agent, "address <> '10.9.9.9:80'")) === 0);
        return countOf(agent, "TRUE");
      }),
    );
    expect(rows.reduce((sum, count) => sum + count)).toBe(ids.length);
  },
);
