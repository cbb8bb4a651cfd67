/** Follows the page about moving a Corrosion cluster, with a database in Corrosion's layout that stays open for writing. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Database } from "@patina/sqlite";
import { Runbook } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.js";

const SCHEMA = `CREATE TABLE tasks (host BLOB NOT NULL, id TEXT NOT NULL, big INTEGER, ratio REAL, spec TEXT NOT NULL DEFAULT '{}',
  at TIMESTAMP NOT NULL DEFAULT '1970-01-01 00:00:00', name TEXT AS (json_extract(spec, '$.name')), PRIMARY KEY (host, id));`;
const ALL = "SELECT hex(host), id, quote(big), quote(ratio), quote(at), name FROM tasks ORDER BY 1, 2";

test("a running cluster's rows arrive exactly, and so do its later changes", { timeout: 120_000 }, async () => {
  const fleet = await startQuietFleet({ iad: 1 });
  const files = { SCHEMA: join(fleet.dir, "schema.sql"), STATE: join(fleet.dir, "corrosion.db") };
  const corrosion = new Database(files.STATE);
  onTestFinished(async () => (corrosion.close(), fleet.stop()));
  writeFileSync(files.SCHEMA, SCHEMA);
  corrosion.exec(`PRAGMA journal_mode = WAL; ${SCHEMA} CREATE TABLE tasks__crsql_clock (key); CREATE TABLE __corro_state (key, value);
    WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 1500)
    INSERT INTO tasks (host, id, big, ratio, spec) SELECT x'00ff', '00''' || i, 9223372036854775807 - i, i / 3.0, json_object('name', 'é' || i) FROM n`);
  const early = await fleet.patina("import", "--corrosion", files.STATE, "--region", "iad");
  expect([early.status, early.stderr]).toEqual([6, expect.stringContaining("lacks the table tasks")]);
  expect((await fleet.patina("import", "--corrosion", files.SCHEMA, "--region", "iad")).status).toBe(2);

  const page = new Runbook("../guide/move-from-corrosion", fleet.patina);
  await page.next("schema apply", files);
  expect(await page.next("import", files)).toMatch(/tasks +1500 +1500 +0/);
  corrosion.exec(
    "DELETE FROM tasks WHERE rowid % 100 = 0; UPDATE tasks SET ratio = NULL, big = 'four', at = x'0102' WHERE rowid < 4",
  );
  expect(await page.next("import", files)).toMatch(/tasks +1485 +3 +15/);
  await page.next("verify");
  expect(page.left).toEqual([]);
  expect((await fleet.client("iad-1").query(ALL)).rows).toEqual(corrosion.prepare(ALL).raw().all());
});
