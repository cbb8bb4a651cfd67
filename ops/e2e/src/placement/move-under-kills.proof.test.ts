/** Machines move between workers and regions while agents are killed. A client always finds each of them once. */
import { must } from "@patina/base";
import { moveMachine } from "@patina/operator";
import { type Fleet, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { agentsIn, startQuietFleet } from "../testing/fleets.ts";

let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 3, lhr: 3 });
});

afterAll(async () => fleet.stop());

interface Endpoint {
  readonly id: string;
  readonly region: string;
  readonly host: string;
}

interface Placement {
  readonly endpoints?: readonly Endpoint[];
  readonly regions: readonly {
    readonly hosts?: Readonly<Record<string, object>>;
    readonly out?: { readonly suspected?: readonly string[] };
  }[];
}

async function placementOf(app: string): Promise<Placement> {
  return fleet.client("global-1").request<Placement>(`/v1/apps/${app}/placement`, { accept: [404, 503] });
}

const countOf = async (agent: string, where: string): Promise<number> =>
  Number(
    (await fleet.client(agent).query(`SELECT count(*) FROM machines WHERE app = 'busy' AND ${where}`)).rows[0]?.[0],
  );

test("100 machines move while agents are killed, and every answer has each of them once", async () => {
  const workers = ["iad-1", "iad-2", "iad-3", "lhr-1", "lhr-2", "lhr-3"];
  const pick = (n: number): string => must(workers[n % workers.length], "a worker");
  const ids = Array.from({ length: 100 }, (_, n) => `b-${n}`);
  const insert =
    "INSERT INTO machines (id, app, worker, state, address) VALUES (?, 'busy', ?, 'started', '10.0.0.1:80')";
  for (const [n, id] of ids.entries()) await fleet.client(pick(n)).transact([[insert, [id, pick(n)]]]);
  await until("all are found", async () => (await placementOf("busy")).endpoints?.length === ids.length);
  const wrong: string[] = [];
  let [isOver, looks] = [false, 0];
  const looking = (async () => {
    for (; !isOver; looks++) {
      const { endpoints = [], regions } = await placementOf("busy");
      const found = new Set(endpoints.map(({ id }) => id)).size;
      // The machines of a worker that is down or suspected are missing until it is back.
      const isWhole = regions.every(
        ({ hosts = {}, out }) => Object.keys(hosts["worker"] ?? {}).length === 0 && (out?.suspected ?? []).length === 0,
      );
      if (found !== endpoints.length || found === 0 || (isWhole && found < ids.length))
        wrong.push(`${found} of ${endpoints.length}`);
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  })();

  const move = async (id: string, to: string): Promise<unknown> =>
    moveMachine({
      fleet: agentsIn(fleet),
      id,
      to,
      table: "machines",
      set: { address: "10.9.9.9:80" },
      say: () => undefined,
    });
  const lanes = Array.from({ length: 4 }, async (_, lane) => {
    for (let n = lane; n < ids.length; n += 4)
      await move(must(ids[n], "a machine"), pick(n * 5 + 2)).catch(() => undefined);
  });
  for (let kills = 0; kills < 8; kills++) {
    await fleet.host(pick(kills * 5)).kill();
    await fleet.host(pick(kills * 5)).start();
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
});
