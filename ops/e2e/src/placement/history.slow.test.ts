/** Real agents record what ran where, also over a crash and a damaged file. */
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { History, PastMachines } from "@patina/endpoints";
import { Database } from "@patina/sqlite";
import { type Fleet, type Host, outputOf, until } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const SOON = { timeout: 40_000 };
let fleet: Fleet;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2, fra: 2 });
});
afterAll(async () => fleet.stop());

const historyAt = async (agent: string): Promise<History> => fleet.client(agent).history("shop", {});

async function change(sql: string, word: string, agents = ["iad-1", "iad-2"]): Promise<void> {
  await fleet.client(agents[0] ?? "").transact([sql]);
  for (const agent of agents)
    await expect.poll(async () => (await historyAt(agent)).changes[0]?.change, SOON).toBe(word);
}

test("all agents give the same changes, and a router knows each moment", async () => {
  await change("INSERT INTO machines (id, app, state, address) VALUES ('m', 'shop', 'started', 'a:1')", "started");
  await fleet.client("iad-1").transact(["UPDATE machines SET cpus = 2"]);
  await change("UPDATE machines SET address = 'b:1'", "moved");
  await change("UPDATE machines SET app = 'renamed'", "removed");
  await change("INSERT INTO machines (id, app) VALUES ('far', 'shop')", "created", ["fra-1", "fra-2"]);
  expect((await historyAt("iad-2")).changes).toEqual((await historyAt("iad-1")).changes);
  await expect
    .poll(async () => (await historyAt("global-1")).changes.map((it) => it.change), SOON)
    .toEqual(["created", "removed", "moved", "started"]);
  const [, removed, moved, started] = (await historyAt("global-1")).changes.map(({ at }) => at);
  const at = async (time = ""): Promise<unknown[]> => {
    const { status, stdout } = await fleet.patina("apps", "resolve", "shop", "--at", time);
    return [status, /[ab]:1/.exec(stdout)?.[0]];
  };
  expect(await Promise.all([started, moved, removed, "1d", "yesterday"].map(at))).toEqual([
    [0, "a:1"],
    [0, "b:1"],
    [3, undefined],
    [4, undefined],
    [2, undefined],
  ]);
  const cut = await fleet.patina("apps", "history", "shop", "--limit", "3");
  expect([cut.stdout, cut.stderr]).toEqual([expect.stringContaining("a:1 → b:1"), expect.stringContaining("cut off")]);
});

test("a killed agent names its gap, and the router asks another one", async () => {
  await fleet.host("fra-2").kill();
  await change("UPDATE machines SET state = 'started'", "started", ["fra-1"]);
  await change("DELETE FROM machines", "removed", ["fra-1"]);
  fleet.host("fra-2").launch();
  await expect
    .poll(async () => historyAt("fra-2"), SOON)
    .toMatchObject({ changes: [{ change: "removed" }, { change: "created" }], regions: [{ gaps: [{}] }] });
  await expect.poll(async () => (await historyAt("global-1")).changes, SOON).toHaveLength(6);
});

test("a damaged file is replaced, and the agent says since when it knows", async () => {
  await fleet.host("iad-2").stop();
  const stoppedAt = Date.now();
  writeFileSync(join(fleet.host("iad-2").nodeDir, "history.db"), "no database".repeat(1000));
  fleet.host("iad-2").launch();
  await expect
    .poll(async () => Date.parse((await historyAt("iad-2")).regions[0]?.complete_since ?? ""), SOON)
    .toBeGreaterThan(stoppedAt);
  expect(await fleet.client("iad-2").request("/v1/apps/renamed/history/machines")).toMatchObject({
    machines: [{ id: "m" }],
  });
});

test("damage that only a question meets is reported, and the file is replaced", async () => {
  const host = fleet.host("iad-1");
  await host.stop();
  // A start only reads the latest run, and pruning only the table of changes.
  const path = join(host.nodeDir, "history.db");
  const db = new Database(path);
  const page = db.prepare("SELECT rootpage FROM sqlite_schema WHERE name = 'changes_by_app'").pluck().get() as number;
  const pageBytes = db.pragma("page_size", { simple: true }) as number;
  db.close();
  writeFileSync(path, readFileSync(path).fill(0xff, (page - 1) * pageBytes, page * pageBytes));
  const stoppedAt = Date.now();
  await host.start();
  expect(host.log()).not.toContain("history.db is damaged");
  const statuses = new Set<number>();
  await until("it answers again", async () =>
    statuses.add((await host.fetch("/v1/apps/shop/history")).status).has(200),
  );
  expect([...statuses]).toEqual([503, 200]);
  expect(Date.parse((await historyAt("iad-1")).regions[0]?.complete_since ?? "")).toBeGreaterThan(stoppedAt);
  await expect.poll(async () => JSON.stringify(await host.readiness()), SOON).toContain("damaged-history");
});

/** The number of rows that the agent reads for its history at this start. */
async function startAndCount(host: Host): Promise<unknown> {
  const counts = (): unknown[] => host.logged().flatMap(({ rowsRead }) => rowsRead ?? []);
  const before = counts().length;
  await host.start();
  await until("its history has every machine", () => counts().length > before);
  return counts()[before];
}

async function expectPresent({ client }: Host, machines: number): Promise<void> {
  const { rows } = await client.query("SELECT id || ' ' || state FROM machines WHERE app = 'many' ORDER BY id");
  expect(rows).toHaveLength(machines);
  const known = async (): Promise<string[][]> => {
    const path = "/v1/apps/many/history/machines";
    return (await client.request<PastMachines>(path)).machines.map(({ id, state }) => [`${id} ${state}`]);
  };
  await expect.poll(known, SOON).toEqual(rows);
}

test("a restart without changes reads no machine, and any other start finds each present state", async () => {
  const host = fleet.host("fra-1");
  const body = Array.from({ length: 1200 }, (_, n) => ({ id: `many-${n}`, app: "many", cpus: n }));
  await host.client.request("/v1/tables/machines/rows", { method: "PUT", body });
  await expectPresent(host, 1200);
  await host.stop();
  expect(await startAndCount(host)).toBe(0);
  await expectPresent(host, 1200);

  // The journal that a crash leaves behind lacks the last changes.
  await host.stop();
  const [journal, earlier] = [join(host.nodeDir, "history.db"), join(fleet.dir, "earlier-history.db")];
  cpSync(journal, earlier);
  await host.start();
  await host.client.transact([
    "DELETE FROM machines WHERE cpus < 10",
    "INSERT INTO machines (id, app) VALUES ('many-new', 'many')",
  ]);
  await host.stop();
  cpSync(earlier, journal);
  expect(await startAndCount(host)).toBeGreaterThan(1190);
  await expectPresent(host, 1191);

  await host.client.transact([
    "UPDATE machines SET state = 'started' WHERE cpus < 900",
    "DELETE FROM machines WHERE cpus = 10",
  ]);
  await host.kill();
  await host.start();
  await expectPresent(host, 1190);
});

test("after a restore, history has the restored machines", async () => {
  const host = fleet.host("fra-1");
  await fleet.untilEqual("fra");
  await outputOf(fleet.patina("checkpoint", "create", "--region", "fra"));
  await host.client.transact(["DELETE FROM machines WHERE cpus > 1100", "UPDATE machines SET state = 'stopped'"]);
  await expectPresent(host, 1091);
  await outputOf(fleet.patina("region", "restore", "--region", "fra", "--from", "latest", "--replace"));
  await fleet.untilEqual("fra");
  for (const each of fleet.hosts("fra")) await expectPresent(each, 1190);
});
