/** A scrub reads table by table, and between two tables the write-ahead log can be reset. */
import { Database } from "@patina/sqlite";
import { afterAll, expect, test } from "vitest";
import { openTestDatabase, Scratch } from "../testing/scratch-database.ts";
import { scrubTables } from "./scrub.ts";

const SCHEMA = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY); CREATE TABLE u (id TEXT NOT NULL PRIMARY KEY);";
const scratch = new Scratch("scrub");
afterAll(() => scratch.remove());

test("reads each table in a snapshot of its own", () => {
  const path = scratch.newPath();
  const database = openTestDatabase(path, 1, SCHEMA);
  const put = (table: string, id: string): void => {
    expect(database.commit([{ kind: "rows", rows: [{ table, values: { id } }] }], 1_790_000_000_000)[0]?.ok).toBe(true);
  };
  for (const table of ["t", "u"]) put(table, "before");
  const [db, other] = [new Database(path), new Database(path)];
  const findings: string[] = [];
  let rounds = 0;
  for (const found of scrubTables(db)) {
    findings.push(...found.map(({ table }) => table));
    put("u", `meanwhile ${++rounds}`);
    expect(other.pragma("wal_checkpoint(TRUNCATE)")).toMatchObject([{ busy: 0 }]);
  }
  expect([rounds >= 2, findings]).toEqual([true, []]);
  other.exec("INSERT INTO _patina_rows_u (id) VALUES ('around the engine')");
  expect([...scrubTables(db)].flat().map(({ table }) => table)).toEqual(["u"]);
  for (const each of [database, db, other]) each.close();
});
