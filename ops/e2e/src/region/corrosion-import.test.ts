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

  corrosion.exec(`CREATE TABLE __corro_bookkeeping_gaps (actor_id, start, end); INSERT INTO __corro_bookkeeping_gaps VALUES (x'01', 1, 5000);
    CREATE TABLE __corro_seq_bookkeeping (site_id, db_version, start_seq); INSERT INTO __corro_seq_bookkeeping VALUES (x'01', 7, 0), (x'01', 7, 9);
    CREATE TABLE left_over (id PRIMARY KEY); CREATE TABLE left_over__crsql_clock (key); DELETE FROM tasks WHERE rowid < 11`);
  const again = async (...flags: string[]): Promise<[number, string]> => {
    const { status, stdout, stderr } = await fleet.patina(
      "import",
      "--corrosion",
      files.STATE,
      "--region",
      "iad",
      ...flags,
    );
    return [status, stderr + stdout];
  };
  const without = ["--without", "left_over"];
  expect(await again()).toEqual([6, expect.stringMatching(/lacks the table left_over[^]*--without/)]);
  expect(await again("--without", "mistyped")).toEqual([2, expect.stringContaining("left_over, tasks")]);
  expect(await again(...without)).toEqual([0, expect.stringContaining("5000 missing, 1 partly received")]);
  expect(await again(...without, "--prune")).toEqual([4, expect.stringContaining("Nothing was written")]);
  expect(await again(...without, "--prune", "--allow-gaps")).toEqual([0, expect.stringMatching(/tasks +1475 +0 +10/)]);
});
