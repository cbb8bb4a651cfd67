/** Follows the page about moving a Corrosion cluster, with a database in Corrosion's layout that stays open for writing. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { Database } from "@patina/sqlite";
import { outputOf, Runbook } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

const SCHEMA = `CREATE TABLE tasks (host BLOB NOT NULL, id TEXT NOT NULL, big INTEGER, ratio REAL, spec TEXT NOT NULL DEFAULT '{}',
  at TIMESTAMP NOT NULL DEFAULT '1970-01-01 00:00:00', name TEXT AS (json_extract(spec, '$.name')), PRIMARY KEY (host, id));`;
const ALL = "SELECT hex(host), id, quote(big), quote(ratio), quote(at), name FROM tasks ORDER BY 1, 2";

test("a running cluster's rows arrive exactly, and so do its later changes", async () => {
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

  const page = new Runbook("../guide/integrate/corrosion#Moving a cluster", fleet.patina);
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

test("a REAL keeps its type, or nothing is written", async () => {
  const schema = `CREATE TABLE early (id TEXT NOT NULL PRIMARY KEY, ratio REAL);
    CREATE TABLE loose (id TEXT NOT NULL PRIMARY KEY, anything, bytes BLOB);
    CREATE TABLE tight (id TEXT NOT NULL PRIMARY KEY, anything ANY) STRICT;`;
  const fleet = await startQuietFleet({ iad: 1 });
  const [file, state] = [join(fleet.dir, "schema.sql"), join(fleet.dir, "corrosion.db")];
  const corrosion = new Database(state);
  onTestFinished(async () => (corrosion.close(), fleet.stop()));
  writeFileSync(file, schema);
  await outputOf(fleet.patina("schema", "apply", file, "--region", "iad", "--ignore", "machines"));
  corrosion.exec(`${schema} ${["early", "loose", "tight"].map((name) => `CREATE TABLE ${name}__crsql_clock (key);`).join("")}
    INSERT INTO early VALUES ('a', 1.0), ('b', 1e20), ('c', 9e999);
    INSERT INTO loose VALUES ('a', 1.0, 9e999), ('b', -1e20, 0.5), ('c', 1, '1.0'), ('d', 0.1 + 0.2, 1e-300);
    INSERT INTO tight VALUES ('a', 2.0)`);
  const importing = async () => fleet.patina("import", "--corrosion", state, "--region", "iad");
  const all = `SELECT id, quote(ratio), '' FROM early UNION ALL SELECT id, quote(anything), quote(bytes) FROM loose
    UNION ALL SELECT id, quote(anything), '' FROM tight ORDER BY 1, 2`;

  const { status, stderr } = await importing();
  expect([status, stderr]).toEqual([
    2,
    expect.stringContaining("2 in loose.anything, 1 in loose.bytes, 1 in tight.anything"),
  ]);
  expect((await fleet.client("iad-1").query(all)).rows).toEqual([]);

  corrosion.exec(`UPDATE loose SET anything = CAST(anything AS TEXT), bytes = NULL WHERE id < 'c';
    UPDATE tight SET anything = CAST(anything AS INTEGER)`);
  await outputOf(importing());
  expect((await fleet.client("iad-1").query(all)).rows).toEqual(corrosion.prepare(all).raw().all());
});
