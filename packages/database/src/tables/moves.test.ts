/** Notes about machines that moved to another region, and the engine's newer tables in older databases. */
import { afterAll, beforeEach, expect, test } from "vitest";
import type { WriteOutcome } from "@patina/base";
import { MOVE_NOTES_FOR_MS } from "@patina/moves";
import { Database } from "@patina/sqlite";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { moveTableOut } from "../migration/move-data.ts";
import { UnknownColumns } from "../rows/unknown-columns.ts";
import { UnknownRows } from "../rows/unknown-rows.ts";
import { openTestDatabase, Scratch, scrubbed } from "../testing/scratch-database.ts";
import { tableOf } from "./layout.ts";
import { WORKERS_TABLE } from "./workers.ts";

const SCHEMA = `-- @app app
  -- @owner worker
  CREATE TABLE machines (id TEXT NOT NULL PRIMARY KEY, app TEXT NOT NULL DEFAULT '', worker TEXT NOT NULL DEFAULT '');`;
const scratch = new Scratch("moves");
afterAll(() => scratch.remove());

let database: ReplicatedDatabase;
let tick = 0;
beforeEach(() => (database = openTestDatabase(scratch.newPath(), 1, SCHEMA)));

const sql = (text: string): WriteOutcome | undefined =>
  database.commit([{ kind: "statements", statements: [{ sql: text, params: [] }] }], 1_800_000_000_000 + ++tick)[0];
const move = (state: "gone" | "here"): ReturnType<ReplicatedDatabase["moves"]["buildWrite"]> =>
  database.moves.buildWrite({
    table: "machines",
    id: "m-1",
    app: "web",
    atMs: 1_800_000_000_000,
    note: { number: 1, state, region: "lhr" },
  });

test("a machine that moved away can only be created again by a claim", () => {
  const self = database.owners.self.worker;
  const create = `INSERT INTO machines VALUES ('m-1', 'web', '${self}')`;
  expect(sql(create)?.ok).toBe(true);
  const departure = { table: "machines", values: { id: "m-1" }, deleted: true, claim: true } as const;
  expect(database.commit([{ kind: "rows", rows: [departure, move("gone")] }], 1_800_000_001_000)[0]?.ok).toBe(true);
  expect(sql(create)).toMatchObject({
    ok: false,
    error: { code: "not-owner", message: "machines (m-1) has moved to region lhr" },
  });
  expect(sql(create.replace("m-1", "m-2"))?.ok).toBe(true);
  const values = { id: "m-1", app: "web", worker: self };
  const arrival = { table: "machines", values, claim: true } as const;
  expect(database.commit([{ kind: "rows", rows: [arrival, move("here")] }], 1_800_000_002_000)[0]?.ok).toBe(true);
  expect(database.moves.of("web")).toMatchObject([{ id: "m-1", note: { state: "here" } }]);
  expect(sql("DELETE FROM machines WHERE id = 'm-1'")?.ok).toBe(true);
  expect(sql(create)?.ok).toBe(true);
});

test("a note keeps out only its own app, and for a week", () => {
  database.commit([{ kind: "rows", rows: [move("gone")] }], 1_800_000_000_000);
  const create = (app: string): string =>
    `INSERT INTO machines VALUES ('m-1', '${app}', '${database.owners.self.worker}')`;
  expect([sql(create("db"))?.ok, sql("DELETE FROM machines")?.ok, sql(create("web"))?.ok]).toEqual([true, true, false]);
  const statements = [{ sql: create("web"), params: [] }];
  expect(database.commit([{ kind: "statements", statements }], 1_800_000_000_000 + MOVE_NOTES_FOR_MS)[0]?.ok).toBe(
    true,
  );
});

test("a claim deletes another worker's row, and that worker's late writes lose", () => {
  const other = openTestDatabase(scratch.newPath(), 2, SCHEMA);
  const row = { table: "machines", values: { id: "m-1", app: "web", worker: other.owners.self.worker } };
  const [created] = other.commit([{ kind: "rows", rows: [row] }], 1_800_000_000_000);
  if (created?.ok !== true || created.change === undefined) throw new Error("the row was not written");
  database.apply([created.change]);
  const deletion = { table: "machines", values: { id: "m-1" }, deleted: true } as const;
  expect(database.commit([{ kind: "rows", rows: [deletion] }], 1_800_000_000_100)[0]).toMatchObject({ ok: false });
  const [claimed] = database.commit([{ kind: "rows", rows: [{ ...deletion, claim: true }] }], 1_800_000_000_200);
  if (claimed?.ok !== true || claimed.change === undefined) throw new Error("the row was not deleted");
  const late = { table: "machines", values: { ...row.values, app: "late" } };
  const [lost] = other.commit([{ kind: "rows", rows: [late] }], 1_800_000_009_000);
  if (lost?.ok !== true || lost.change === undefined) throw new Error("the late write was refused");
  expect(database.apply([lost.change]).conflicts).toMatchObject([{ kind: "fenced" }]);
  other.apply([claimed.change]);
  for (const each of [database, other]) expect(each.read("SELECT * FROM machines")).toEqual([]);
});

test("a database of a release without these tables has their rows after the upgrade", () => {
  const path = scratch.newPath();
  const before = openTestDatabase(path, 1, SCHEMA);
  before.commit([{ kind: "rows", rows: before.workers.buildNameWrites("a", "w-1") }], 1_800_000_000_000);
  const digest = before.digest();
  before.close();
  const db = new Database(path); // That release keeps rows of unknown tables as they came.
  moveTableOut(db, tableOf(WORKERS_TABLE), { columns: new UnknownColumns(db), rows: new UnknownRows(db) });
  db.close();
  const after = openTestDatabase(path, 1, SCHEMA);
  expect([...after.workers.all()]).toEqual([["a", "w-1"]]);
  expect(after.digest()).toBe(digest);
  after.close();
  expect(scrubbed(path)).toBe("");
});
