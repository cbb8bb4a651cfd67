/** A schema never keeps a restored agent from starting. `schemas.proof.test.ts` has every way to restore with every kind of files. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Fleet, outputOf } from "@patina/testkit";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { expectFinding } from "../testing/restores.ts";
import { SchemaTable } from "../testing/schema-table.ts";

let fleet: Fleet;
beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2 });
});
afterAll(async () => fleet.stop());

const patina = async (...args: string[]): Promise<string> => outputOf(fleet.patina(...args));

test("a rollback ends with running agents whose files are narrower, conflicting or missing", async () => {
  const table = new SchemaTable(fleet, "iad", ["narrower", "conflicting"]);
  await table.setUp();
  await table.restore("rollback");
  await table.expectRemedy();

  const host = fleet.host("iad-2");
  await host.loseDisk();
  rmSync(join(host.dir, "schema.sql"));
  await host.start();
  expect((await host.client.query("SELECT id FROM notes")).rows).toEqual([["kept"]]);
  await expectFinding(host, "cannot be read, so this agent uses the schema of its database");
});

test("rebuilding the index keeps a user's table, with rows that no checkpoint has", async () => {
  const file = join(fleet.dir, "global.sql");
  const domains = "CREATE TABLE domains (name TEXT NOT NULL PRIMARY KEY, port INTEGER, key BLOB);";
  writeFileSync(file, (await patina("schema", "show", "--global", "--sql")) + domains);
  await patina("schema", "apply", file, "--global");
  const { client } = fleet.host("global-1");
  const body = [
    "INSERT INTO domains VALUES ('example.com', 443, x'00ff')",
    "INSERT INTO domains (name) VALUES ('gone')",
  ];
  await client.request("/v1/transactions", { method: "POST", body });
  await client.transact(["DELETE FROM domains WHERE name = 'gone'"]);

  const { status, stderr } = await fleet.patina("region", "restore", "--global", "--from", "regions");
  expect([status, stderr]).toEqual([0, expect.stringContaining("keep your own tables, with these rows: domains 1")]);
  expect((await client.query("SELECT name, quote(port), quote(key) FROM domains")).rows).toEqual([
    ["example.com", "443", "X'00FF'"],
  ]);
  expect(await client.request("/v1/schema")).toMatchObject({ history: [{ version: 1 }] });
  expect(await client.request("/v1/salvage")).toEqual({ files: [] });
});

test("a user's global row that a rollback takes back is reported, and can be replayed", async () => {
  const { client } = fleet.host("global-1");
  await patina("checkpoint", "create", "--global");
  await client.transact(["INSERT INTO domains (name) VALUES ('late.example')"]);
  await patina("region", "rollback", "--global", "--to", "latest");
  const remedy = /`patina (salvage list --region global[^`]+)`/.exec((await fleet.patina("status")).stdout)?.[1] ?? "";
  expect(remedy).toBe("salvage list --region global --rollback 3");
  expect(await patina(...remedy.split(" "))).toMatch(/^[^\n]*\ndomains +\S+[^\n]*\n$/);
  await patina("salvage", "replay", "--global", "--rollback", "3");
  expect((await client.query("SELECT name FROM domains ORDER BY 1")).rows.flat()).toEqual([
    "example.com",
    "late.example",
  ]);
});
