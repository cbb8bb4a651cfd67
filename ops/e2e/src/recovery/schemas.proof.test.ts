/** Every way to restore with every kind of schema files, in both tiers, and the places where a rebuild finds the users' global tables. */
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { API } from "@patina/contract";
import { type Fleet, type Host, outputOf } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { SCHEDULED, startQuietFleet, untilConsistent } from "../testing/fleets.ts";
import { expectFinding, untilCheckpointed } from "../testing/restores.ts";
import { KINDS, SchemaTable, type Way } from "../testing/schema-table.ts";

const WAYS: readonly Way[] = ["empty disk", "restore", "rollback", "--source"];
const REBUILD = ["region", "restore", "--global", "--from", "regions"];
const DOMAINS = "CREATE TABLE domains (name TEXT NOT NULL PRIMARY KEY);";

describe.each([
  { cluster: "iad", hosts: { global: 1, iad: KINDS.length }, ways: WAYS },
  { cluster: "global", hosts: { global: KINDS.length, iad: 1 }, ways: [...WAYS, "--from regions"] as const },
])("the table of $cluster", ({ cluster, hosts, ways }) => {
  let fleet: Fleet;
  let table: SchemaTable;
  beforeAll(async () => {
    fleet = await startQuietFleet(hosts);
    await fleet.machines.spread("web", 2, fleet.workers);
    table = new SchemaTable(fleet, cluster, KINDS);
    await table.setUp();
  });
  afterAll(async () => fleet.stop());

  const expectRestored = async (way: Way): Promise<void> => {
    await table.restore(way);
    await untilConsistent(fleet, 60_000);
    expect((await fleet.client("iad-1").query("SELECT count(*) FROM machines")).rows).toEqual([[2]]);
  };

  test("without a restore, edited files have the same effect", async () => {
    await table.expectRunning();
    expect(fleet.hosts(cluster).flatMap(({ failures }) => failures)).toEqual([]);
  });

  test.each(ways)("%s, with a schema from files", async (way) => expectRestored(way));

  test("the agents start again, and the printed remedy ends the conflict", async () => {
    await table.restart();
    await table.untilStatus(7, "define notes.old differently");
    if (cluster !== "global") await table.expectRemedy();
    await table.apply();
    await table.expectRunning();
    if (cluster === "global") await table.untilStatus(0, "");
    expect((await fleet.client(`${cluster}-1`).call(API.getSchema)).history).toHaveLength(1);
  });

  test.each(ways)("%s, with an applied schema", async (way) => expectRestored(way));
});

async function fleetWithDomains(): Promise<{ fleet: Fleet; router: Host }> {
  const fleet = await startQuietFleet({ global: 1, iad: 1 });
  onTestFinished(async () => fleet.stop());
  const router = fleet.host("global-1");
  const file = join(fleet.dir, "global.sql");
  writeFileSync(file, (await router.client.call(API.getSchema)).sql + DOMAINS);
  await outputOf(fleet.patina("schema", "apply", file, "--global"));
  await router.client.request("/v1/transactions", { method: "POST", body: ["INSERT INTO domains VALUES ('a')"] });
  return { fleet, router };
}

async function domainsAt({ client }: Host): Promise<unknown[]> {
  return (await client.query("SELECT name FROM domains ORDER BY name")).rows.flat();
}

describe("a rebuilt index", () => {
  test("takes tables that the routers have lost from the checkpoint, and its plan says when that is damaged", async () => {
    const { fleet, router } = await fleetWithDomains();
    await router.client.call(API.createCheckpoint);
    await router.loseDisk();
    await router.restart({ "checkpoint.bootstrap": false });
    expect((await router.client.call(API.getSchema)).sql).not.toContain("domains");
    await outputOf(fleet.patina(...REBUILD));
    expect(await domainsAt(router)).toEqual(["a"]);

    await router.client.call(API.createCheckpoint);
    await router.loseDisk();
    await router.start();
    const chunks = join(fileURLToPath(fleet.checkpoints), "v1/global/img");
    for (const name of readdirSync(chunks)) rmSync(join(chunks, name), { recursive: true });
    const { status, stderr } = await fleet.patina(...REBUILD);
    expect([status, stderr]).toEqual([0, expect.stringContaining("LOSE your tables domains: no copy of them is left")]);
    await untilConsistent(fleet);
  });
});

test("a table that files have added since the last base is part of the restored schema", async () => {
  const fleet = await startQuietFleet({ iad: 1 }, SCHEDULED);
  onTestFinished(async () => fleet.stop());
  const host = fleet.host("iad-1");
  const [file, { sql }] = [join(fleet.dir, "schema.sql"), await host.client.call(API.getSchema)];
  const restartWith = async (type: string): Promise<void> => {
    writeFileSync(file, `${sql} CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY, body ${type});`);
    await host.restart({ "schema.paths": [file] });
  };
  await untilCheckpointed(host);
  await restartWith("TEXT");
  await host.client.transact(["INSERT INTO notes VALUES ('a', '007')"]);
  const delta = await untilCheckpointed(host);
  expect(delta).toMatch(/-d\d-/);

  await restartWith("INTEGER");
  const { stderr } = await fleet.patina("region", "rollback", "--region", "iad", "--to", delta, "--dry-run");
  expect(stderr).toContain("problem for iad-1: the schema files define notes.body differently");
  expect(stderr).toContain("restore 0 rows in machines, 1 row in notes");
  await host.loseDisk();
  await host.start();
  expect((await host.client.query("SELECT * FROM notes")).rows).toEqual([["a", "007"]]);
  await expectFinding(host, "define notes.body differently");
});
