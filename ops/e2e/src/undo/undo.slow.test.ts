/** `patina region undo` and `patina checkpoint export`, on real agents whose rows have owners. */
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Database } from "@patina/sqlite";
import { encodeKey } from "@patina/database";
import { type Fleet, outputOf, runPatina, until } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";
import { agreedRows, checkpointOf, outcomesOf, startPatina } from "../testing/undoing.ts";

let fleet: Fleet;
let shipped: string;

const ODD = `CREATE TABLE "odd one" (a INTEGER NOT NULL, "key" BLOB NOT NULL, v, twice AS (a * 2), PRIMARY KEY (a, "key"));`;
const NOTES = "CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY, body TEXT, old TEXT);";

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2, fra: 1 });
  shipped = (await fleet.client("iad-1").request<{ sql: string }>("/v1/schema")).sql;
  await applySchema(ODD + NOTES);
});
afterAll(async () => fleet.stop());

async function applySchema(more: string, ...flags: string[]): Promise<void> {
  const file = join(fleet.dir, "schema.sql");
  writeFileSync(file, `${shipped}\n${more}`);
  await outputOf(fleet.patina("schema", "apply", file, "--region", "iad", ...flags));
  await fleet.untilEqual("iad");
}

const exec = async (n: number, ...sql: string[]) => fleet.client(`iad-${n}`).transact(sql);
const put = async (n: number, app: string, id: string, cpus = 1) =>
  exec(
    n,
    `REPLACE INTO machines (id, app, worker, state, cpus) VALUES ('${id}', '${app}', 'iad-${n}', 'started', ${cpus})`,
  );
const drop = async (n: number, id: string) => exec(n, `DELETE FROM machines WHERE id = '${id}'`);
const machines = async (app: string) =>
  agreedRows(fleet, `SELECT id, worker, cpus FROM machines WHERE app = '${app}' ORDER BY id`);
const run = async (to: string, ...flags: string[]) =>
  fleet.patina("region", "undo", "--region", "iad", "--to", to, ...flags);
const undo = async (to: string, ...flags: string[]) => outcomesOf(await run(to, "-o", "json", ...flags));

describe("an undo", () => {
  test("shows the difference, writes it through the owners, and keeps what changed since it was shown", async () => {
    await Promise.all([put(1, "a", "a1"), put(2, "a", "a2"), put(2, "a", "a3"), put(1, "a", "a4")]);
    const id = await checkpointOf(fleet);
    await Promise.all([drop(1, "a1"), put(2, "a", "a2", 666), put(2, "a", "a3", 666), put(2, "a", "a5")]);
    const { stdout, stderr } = await run(id);
    expect(stdout).toMatch(/machines +a2 +iad-2 +update +cpus: 666 → 1\n/);
    expect(await machines("a")).toEqual(["a2 iad-2 666", "a3 iad-2 666", "a4 iad-1 1", "a5 iad-2 1"]);

    await Promise.all([put(2, "a", "a3", 7), drop(1, "a4")]);
    const offered = /patina region undo .* (--to .*)/.exec(stderr)?.[1]?.split(" ") ?? [];
    expect(await undo(id, ...offered)).toEqual({ status: 0, insert: 1, update: 1, delete: 1, newer: 2 });
    expect(await machines("a")).toEqual(["a1 iad-1 1", "a2 iad-2 1", "a3 iad-2 7"]);
  });

  test("selects rows that matched then or match now, and keeps writes between the checkpoint and the time", async () => {
    await Promise.all([put(1, "b", "b1"), put(1, "other", "b2")]);
    await checkpointOf(fleet);
    await put(2, "b", "b3");
    await fleet.skip({ seconds: 1 });
    const time = new Date(fleet.nowMs()).toISOString();
    await Promise.all([put(1, "other", "b1"), put(1, "b", "b2"), put(1, "other", "b4"), put(1, "b", "b5")]);
    const done = await undo(time, "--where", "app = 'b' -- why", "--only", "changed", "--yes");
    expect(done).toEqual({ status: 0, update: 2 });
    expect(await undo(time, "--where", "app = 'b'", "--yes")).toEqual({ status: 0, delete: 1, earlier: 1 });
    expect(await machines("b")).toEqual(["b1 iad-1 1", "b3 iad-2 1"]);
    expect(await machines("other")).toEqual(["b2 iad-1 1", "b4 iad-1 1"]);
  });

  test("gives every value back exactly, as does an export", async () => {
    const values = [
      "1",
      "1.0",
      "'1'",
      "9223372036854775807",
      "9e999",
      "x''",
      "x'00ff'",
      "NULL",
      "'i' || char(0) || 'é'",
    ];
    await exec(1, ...values.map((v, i) => `INSERT INTO "odd one" VALUES (9007199254740993, x'0${i}', ${v})`));
    const sql = `SELECT a || '', hex("key"), typeof(v), hex(v), twice || '' FROM "odd one" ORDER BY 2`;
    const before = await agreedRows(fleet, sql);
    const id = await checkpointOf(fleet);
    await exec(2, `UPDATE "odd one" SET v = 1`, `DELETE FROM "odd one" WHERE "key" > x'06'`);
    expect(await undo(id, "--table", "odd one", "--yes")).toEqual({ status: 0, update: 6, insert: 2 });
    expect(await agreedRows(fleet, sql)).toEqual(before);
    expect(await undo(id)).toEqual({ status: 0 });

    const file = join(fleet.dir, "past.db");
    const exporting = ["checkpoint", "export", fleet.checkpoints, "--region", "iad", "--at", id, file];
    expect(await outputOf(runPatina(exporting))).toMatch(/odd one +9/);
    expect(await runPatina(exporting)).toMatchObject({
      status: 6,
      stderr: expect.stringContaining("--replace") as string,
    });
    expect(readdirSync(fleet.dir).filter((name) => name.startsWith("past"))).toEqual(["past.db"]);
    const db = new Database(file, { readonly: true });
    expect(
      db
        .prepare<[], string[]>(sql)
        .raw()
        .all()
        .map((row) => row.join(" ")),
    ).toEqual(before);
    expect(db.prepare("SELECT name FROM sqlite_schema WHERE sql NOT NULL ORDER BY 1").pluck().all().join()).toBe(
      "app_placement,machines,machines_by_app,machines_by_worker,notes,odd one",
    );
    db.close();
  });

  test("fits old rows into a changed schema", async () => {
    await exec(1, "INSERT INTO notes VALUES ('n1', 'one', 'x'), ('n2', 'two', 'x'), ('n3', 'too long', 'x')");
    const id = await checkpointOf(fleet);
    await exec(1, "DELETE FROM notes WHERE id > 'n1'");
    const notes = NOTES.replace("old TEXT", "size INTEGER NOT NULL DEFAULT 5 CHECK (length(body) < size)");
    await applySchema(`${notes} CREATE TABLE late (id TEXT NOT NULL PRIMARY KEY);`, "--ignore", "notes.old,odd one");
    await exec(1, "UPDATE notes SET body = 'bad', size = 9", "INSERT INTO late VALUES ('stays')");
    const result = await run(id, "--yes", "-o", "json");
    expect(outcomesOf(result)).toEqual({ status: 7, insert: 1, update: 1, refused: 1 });
    expect(result.stderr).toMatch(
      /late is newer than the checkpoint[^]*odd one is no longer[^]*notes.old is no longer/,
    );
    expect(await agreedRows(fleet, "SELECT * FROM notes, late ORDER BY 1")).toEqual([
      "n1 one 9 stays",
      "n2 two 5 stays",
    ]);
  });

  test("gives a dropped column its values back, at a time as people type it", async () => {
    const schema = (await fleet.client("iad-1").request<{ sql: string }>("/v1/schema")).sql;
    const rest = schema.slice(schema.search(/CREATE TABLE notes/));
    const memos = "CREATE TABLE memos (id TEXT NOT NULL PRIMARY KEY, body TEXT);";
    await applySchema(rest + memos);
    await exec(1, "INSERT INTO memos VALUES ('m1', 'one'), ('m2', 'two')");
    await checkpointOf(fleet);
    await fleet.skip({ seconds: 2 });
    const seconds = Math.floor(fleet.nowMs() / 1000);
    await applySchema(rest + memos.replace(", body TEXT", ""), "--ignore", "memos.body");
    await outputOf(fleet.patina("schema", "drop", "memos.body", "--region", "iad"));
    const { stderr } = await run(String(seconds), "--table", "memos");
    expect(stderr).toContain(`"${seconds}" is ${new Date(seconds * 1000).toISOString()}`);
    expect(stderr).toContain("memos.body is no longer in the schema. Add it again");
    await expect.poll(async () => applySchema(rest + memos).then(() => true), { timeout: 60_000 }).toBe(true);
    expect(await agreedRows(fleet, "SELECT count(body) FROM memos")).toEqual(["0"]);
    expect(await undo(String(seconds), "--table", "memos", "--yes")).toEqual({ status: 0, update: 2 });
    expect(await agreedRows(fleet, "SELECT body FROM memos ORDER BY id")).toEqual(["one", "two"]);
  });

  test("finds the rows that differ on every page of a large table", async () => {
    const numbers = "WITH RECURSIVE n (i) AS (SELECT 10000 UNION ALL SELECT i + 1 FROM n WHERE i < 54999)";
    for (let part = 0; part < 5; part++)
      await exec(1, `${numbers} INSERT INTO late SELECT 'k' || i FROM n WHERE i % 5 = ${part}`);
    const id = await checkpointOf(fleet);
    await exec(1, "DELETE FROM late WHERE id LIKE '%999'", "INSERT INTO late VALUES ('a'), ('k30000+'), ('z')");
    expect(await undo(id, "--table", "late", "--yes")).toEqual({ status: 0, insert: 45, delete: 3 });
    expect(await undo(id, "--table", "late")).toEqual({ status: 0 });
    for (let part = 0; part < 10; part++) await exec(1, `DELETE FROM late WHERE id LIKE '%${part}'`);
  });

  test("is refused for a time in the future, as are a rollback and a restore", async () => {
    const time = new Date(fleet.nowMs() + 1_800_000).toISOString();
    for (const command of ["undo --to", "rollback --reason x --to", "restore --replace --from"]) {
      const refused = await fleet.patina("region", ...command.split(" "), time, "--region", "iad");
      expect(refused).toMatchObject({ status: 2, stderr: expect.stringContaining("is in the future") as string });
    }
  });

  test("leaves machines where they have moved", async () => {
    await Promise.all([put(1, "m", "m1"), put(1, "m", "m2")]);
    await fleet.machines.start([{ app: "m", id: "m3", worker: fleet.host("fra-1") }]);
    const id = await checkpointOf(fleet);
    for (const [machine, to] of Object.entries({ m1: "iad-2", m2: "fra-1", m3: "iad-1" }))
      await outputOf(fleet.patina("move", machine, "--to", to));
    expect(await undo(id, "--yes")).toEqual({ status: 0, "handed-over": 1, moved: 2 });
    expect(await undo(id, "--handoffs", "--yes")).toEqual({ status: 0, update: 1, moved: 2 });
    expect(await machines("m")).toEqual(["m1 iad-1 1", "m3 iad-1 0"]);
  });

  test("needs the right to write, and leaves tokens alone", async () => {
    const id = await checkpointOf(fleet);
    await put(2, "t", "t1");
    const [read, write] = [await fleet.token("iad", "read"), await fleet.token("iad", "write")];
    const args = ["region", "undo", "--region", "iad", "--to", id, "--addr", fleet.host("iad-1").api, "-o", "json"];
    expect((await startPatina(fleet, [...args, "--yes"], read).ended).stderr).toMatch(/right[^]*Nothing was changed/);
    expect(outcomesOf(await startPatina(fleet, [...args, "--yes"], write).ended)).toEqual({ status: 0, delete: 1 });
    expect(outcomesOf(await startPatina(fleet, args, read).ended)).toEqual({ status: 0 });
  });

  test("is checked row by row inside the owner's transaction", async () => {
    await Promise.all([put(1, "r", "r1"), put(1, "r", "r2"), put(1, "r", "r3"), put(2, "r", "r4")]);
    await fleet.untilEqual("iad");
    const client = fleet.client("iad-1");
    const { hlc } = await client.request<{ hlc: string }>("/v1/digest");
    await Promise.all([put(1, "r", "r2", 2), drop(1, "r3")]);
    const rows = ["r1", "r2", "r3", "r4"].map((id) => {
      return {
        values: Buffer.from(encodeKey([id, "r", "iad-1", 9n])).toString("base64"),
        deleted: false,
        unless_after: hlc,
      };
    });
    const batch = { generation: 1, table: "machines", columns: ["id", "app", "worker", "cpus"], stand_in: false, rows };
    const send = async (change = {}) =>
      client.request("/v1/rewrites", { method: "POST", body: { ...batch, ...change } });
    const left = [
      { row: 1, why: "newer" },
      { row: 2, why: "newer" },
      { row: 3, why: "refused" },
    ];
    expect(await send()).toMatchObject({ left });
    expect(await send({ rows: rows.slice(0, 3) })).toEqual({ left: left.slice(0, 2) });
    expect(await machines("r")).toEqual(["r1 iad-1 9", "r2 iad-1 2", "r4 iad-2 1"]);
    await expect(send({ generation: 2 })).rejects.toMatchObject({ code: "generation-over" });
    await expect(send({ table: "_patina_tokens" })).rejects.toMatchObject({ code: "table-unknown" });
    await expect(send({ columns: ["id"] })).rejects.toMatchObject({ code: "bad-request" });
  });

  test("writes nothing while an owner is down, unless it is told to skip it or to stand in", async () => {
    await Promise.all([put(1, "d", "d1"), put(2, "d", "d2"), put(2, "d", "d3")]);
    const id = await checkpointOf(fleet);
    await Promise.all([drop(1, "d1"), drop(2, "d2"), put(2, "d", "d3", 666), put(2, "d", "d4")]);
    const before = await machines("d");
    await fleet.host("iad-2").stop();
    expect(await run(id, "--yes")).toMatchObject({
      status: 4,
      stderr: expect.stringContaining("iad-2 (3 in machines)") as string,
    });
    expect(await machines("d")).toEqual(before);
    expect(await undo(id, "--yes", "--absent-owners", "skip")).toEqual({ status: 7, insert: 1, "owner-absent": 3 });
    await put(1, "d", "d1", 7);
    expect(await undo(id, "--yes", "--absent-owners", "stand-in")).toEqual({
      status: 0,
      insert: 1,
      update: 1,
      delete: 1,
      newer: 1,
    });
    await fleet.host("iad-2").start();
    expect(await machines("d")).toEqual(["d1 iad-1 7", "d2 iad-2 1", "d3 iad-2 1"]);
    await put(2, "d", "d2", 8);
    expect(await machines("d")).toContain("d2 iad-2 8");
  });
});

// Last, since it skips time.
test("an undo across moves that the region has forgotten is refused", async () => {
  await Promise.all([put(1, "f", "f1"), put(1, "g", "g1")]);
  const id = await checkpointOf(fleet);
  await outputOf(fleet.patina("move", "f1", "--to", "fra-1"));
  await fleet.skip({ hours: 8 * 24 });
  await outputOf(fleet.patina("move", "g1", "--to", "fra-1"));
  const selection = ["--where", "app = 'f'"];
  expect((await run(id, ...selection)).stderr).toContain("may have forgotten moves");
  expect(await run(id, ...selection, "--yes")).toMatchObject({
    status: 6,
    stderr: expect.stringContaining("--ignore-old-moves"),
  });
  expect(await machines("f")).toEqual([]);
  expect(await undo(id, ...selection, "--only", "changed", "--yes")).toEqual({ status: 0 });
  expect(await undo(id, ...selection, "--ignore-old-moves", "--yes")).toEqual({ status: 0, insert: 1 });
});

test("an undo leaves rows alone that may have been deleted after --until", async () => {
  await put(1, "h", "h1");
  const id = await checkpointOf(fleet);
  await fleet.skip({ seconds: 1 });
  const selection = [
    "--where",
    "app = 'h'",
    "--ignore-old-moves",
    "--until",
    new Date(fleet.nowMs()).toISOString(),
    "--yes",
  ];
  await fleet.skip({ seconds: 1 });
  await drop(1, "h1");
  await fleet.untilEqual("iad");
  expect(await undo(id, ...selection)).toEqual({ status: 0, newer: 1 });
  await fleet.skip({ hours: 3 });
  // The rows that earlier tests have handed over keep their tombstones.
  const tombstone = `SELECT 1 FROM _patina_tombstones WHERE key = x'${Buffer.from(encodeKey(["h1"])).toString("hex")}'`;
  for (const { client } of fleet.hosts("iad"))
    await until("the deletion is forgotten", async () => (await client.query(tombstone)).rows.length === 0, 90_000);
  expect(await undo(id, ...selection)).toEqual({ status: 0, doubtful: 1 });
  expect(await undo(id, ...selection, "--include-doubtful")).toEqual({ status: 0, insert: 1 });
});
