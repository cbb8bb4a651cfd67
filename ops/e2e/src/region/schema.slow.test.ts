/** Schema changes on real agents: applied at one agent and adopted by all, also by one that was down. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must } from "@patina/base";
import { type Fleet, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

let fleet: Fleet;
const dir = mkdtempSync(join(tmpdir(), "patina-schema-cli-"));

beforeAll(async () => {
  fleet = await startQuietFleet({ iad: 3 });
});

afterAll(async () => {
  await fleet.stop();
  rmSync(dir, { recursive: true, force: true });
});

const agents = () => fleet.hosts("iad");
const client = (i: number) => must(agents()[i], "an agent").client;
const patina = async (...args: string[]) => fleet.patina(...args, "--region", "iad");

async function schemaFile(name: string, more: string): Promise<string> {
  const { sql } = await client(0).request<{ sql: string }>("/v1/schema");
  const file = join(dir, name);
  writeFileSync(file, `${sql}\n${more}`);
  return file;
}

describe("patina schema", () => {
  test("plan shows the changes without applying them", async () => {
    const file = await schemaFile("plan.sql", "CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY, body TEXT);");
    const { status, stdout } = await patina("schema", "apply", "--dry-run", file);
    expect([status, stdout]).toEqual([0, "+ table notes\n"]);
    await expect(client(0).query("SELECT * FROM notes")).rejects.toMatchObject({ code: "sql-error" });
  });

  test("apply reaches every agent, also one that was down, and subscriptions can use the new table", async () => {
    const away = must(agents()[2], "an agent").name;
    await fleet.host(away).kill();
    const file = await schemaFile("apply.sql", "CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY, body TEXT);");
    const applied = await patina("schema", "apply", file, "--wait", "1", "-o", "json");
    expect([applied.status, JSON.parse(applied.stdout)]).toMatchObject([0, { version: 1, applied: true }]);
    await client(1).transact(["INSERT INTO notes VALUES ('1', 'first')"]);
    const live = client(1).events("/v1/subscriptions", {
      method: "POST",
      body: "SELECT id, body FROM notes",
      timeoutMs: 0,
    });
    const next = async (): Promise<unknown> => (await live.next()).value;
    expect([await next(), await next()]).toEqual([{ columns: ["id", "body"] }, { row: [1, ["1", "first"]] }]);
    await live.return();
    await fleet.host(away).start();
    await until("the restarted agent has the row", async () => {
      const found = await client(2)
        .query("SELECT body FROM notes")
        .catch(() => ({ rows: [] }));
      return found.rows.length === 1;
    });
    await fleet.untilEqual("iad");
    const again = await patina("schema", "apply", file);
    expect([again.status, again.stdout]).toEqual([0, "nothing to change\n"]);
    const shown = await patina("schema", "show", "-o", "json");
    const versions = (JSON.parse(shown.stdout) as { agents: { version: number }[] }).agents.map(
      ({ version }) => version,
    );
    expect(versions).toEqual([1, 1, 1]);
  });

  test("apply refuses to remove a column until it is named, and then only hides it", async () => {
    const { sql } = await client(0).request<{ sql: string }>("/v1/schema");
    const file = join(dir, "without.sql");
    writeFileSync(file, sql.replace(", body TEXT", ""));
    const refused = await patina("schema", "apply", file);
    expect([refused.status, refused.stderr]).toEqual([1, expect.stringContaining("schema-destructive")]);
    expect(refused.stderr).toContain("--ignore notes.body");
    const hidden = await patina("schema", "apply", file, "--ignore", "notes.body");
    expect([hidden.status, hidden.stdout]).toEqual([0, expect.stringContaining("adopted by 3 of 3")]);
    expect((await client(2).query("SELECT * FROM notes")).columns).toEqual(["id"]);
    const broken = join(dir, "broken.sql");
    writeFileSync(broken, "CREATE TABLE");
    expect((await patina("schema", "apply", "--dry-run", broken)).stderr).toContain("schema-invalid");
  });
});

test("a schema without its comments is refused until they are named, and warns that no apps are published", async () => {
  const { sql } = await client(0).request<{ sql: string }>("/v1/schema");
  const file = join(dir, "bare.sql");
  writeFileSync(file, sql.replaceAll(/^--.*$/gm, ""));
  const refused = await patina("schema", "apply", file);
  expect([refused.status, refused.stderr]).toEqual([1, expect.stringContaining("--ignore machines.@app")]);
  const planned = await patina(
    "schema",
    "apply",
    "--dry-run",
    file,
    "--ignore",
    "machines.@app",
    "--ignore",
    "machines.@owner",
  );
  expect([planned.stdout, planned.stderr]).toEqual([
    "- machines.@app\n- machines.@owner\n",
    expect.stringContaining("the region publishes no apps"),
  ]);
});

test("a new column makes no agent examine the region's apps again", async () => {
  const apps = 300;
  const statements = Array.from(
    { length: apps },
    (_, n) => ["INSERT INTO machines (id, app) VALUES (?, ?)", [`e${n}`, `app-${n}`]] as const,
  );
  await client(0).transact(statements.map(([sql, params]) => [sql, [...params]]));
  const examined = async (i: number) => (await client(i).request<{ examined: number }>("/v1/border")).examined;
  await until("every app was examined", async () => Math.min(...(await Promise.all([0, 1, 2].map(examined)))) >= apps);
  const before = await Promise.all([0, 1, 2].map(examined));
  const { sql } = await client(0).request<{ sql: string }>("/v1/schema");
  const file = join(dir, "column.sql");
  writeFileSync(file, sql.replace("CREATE TABLE machines (", "CREATE TABLE machines (rack TEXT, "));
  expect((await patina("schema", "apply", file)).stdout).toContain("adopted by 3 of 3");
  await client(0).transact([["INSERT INTO machines (id, app, rack) VALUES ('last', 'last', 'r1')"]]);
  for (const i of [0, 1, 2]) {
    await until("the next app is examined", async () => (await examined(i)) > must(before[i], "a count"));
    expect((await examined(i)) - must(before[i], "a count")).toBeLessThan(apps / 10);
  }
});

test("a live query that is resumed after its agent was killed skips no change", async () => {
  const query = "SELECT id, state FROM machines WHERE app = 'followed'";
  const add = async (id: string) =>
    client(0).transact([["INSERT INTO machines (id, app, state) VALUES (?, 'followed', 'started')", [id]]]);
  const follow = (from?: number) =>
    client(1).events(`/v1/subscriptions${from === undefined ? "" : `?from=${from}`}`, {
      method: "POST",
      body: query,
      timeoutMs: 0,
    });
  const changesOf = async (live: AsyncIterator<unknown>, count: number): Promise<number> => {
    let last = 0;
    for (let seen = 0; seen < count;) {
      const { change } = ((await live.next()).value ?? {}) as { change?: readonly [string, number, unknown, number] };
      if (change !== undefined) [seen, last] = [seen + 1, change[3]];
    }
    return last;
  };
  const first = follow();
  await first.next();
  const following = changesOf(first, 3);
  for (const id of ["f1", "f2", "f3"]) await add(id);
  const last = await following;
  const { name } = must(agents()[1], "an agent");
  await fleet.host(name).kill();
  await first.return().catch(() => undefined);
  await fleet.host(name).start();
  const other = follow();
  await other.next();
  const others = changesOf(other, 4);
  for (const id of ["f4", "f5", "f6", "f7"]) await add(id);
  await others;
  const resumed = follow(last);
  expect((await resumed.next()).value).toEqual({ change: ["insert", 4, ["f4", "started"], last + 1] });
  expect(await changesOf(resumed, 3)).toBe(last + 4);
  await resumed.return();
  await other.return();
});
