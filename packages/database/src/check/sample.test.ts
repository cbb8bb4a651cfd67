/** A restored copy is compared with a live one, but only rows that both have in the same version. */
import { must, type Write } from "@patina/base";
import { Database } from "@patina/sqlite";
import { afterAll, expect, test } from "vitest";
import { takeImage } from "../files/image.ts";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { openTestDatabase, Scratch } from "../testing/scratch-database.ts";
import { compareSample } from "./sample.ts";

const SCHEMA = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, v TEXT NOT NULL DEFAULT '');";
const WALL_MS = 1_790_000_000_000;
const scratch = new Scratch("sample");
afterAll(() => scratch.remove());

const put = (id: string, v: string): Write => ({ kind: "rows", rows: [{ table: "t", values: { id, v } }] });

function write(database: ReplicatedDatabase, wallMs: number, ...writes: readonly Write[]): void {
  for (const outcome of database.commit(writes, wallMs)) if (!outcome.ok) throw outcome.error;
}

test("skips a table with a column that was dropped since", async () => {
  const path = scratch.newPath();
  const live = openTestDatabase(path, 1, SCHEMA);
  write(live, WALL_MS, put("a", "1"), put("b", "1"));
  const image = scratch.newPath();
  await takeImage(path, image);
  const narrow = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY);";
  write(live, WALL_MS, { kind: "rows", rows: [must(live.schemas.plan(narrow, ["t.v"]).write, "a schema")] });
  expect(compareSample(image, path, 10)).toEqual({ compared: 2, differing: [] });
  write(live, WALL_MS, { kind: "rows", rows: [live.schemas.buildDropWrite(["t.v"])] });
  while (live.maintain(1));
  expect(compareSample(image, path, 10)).toEqual({ compared: 0, differing: [] });
  const next = scratch.newPath();
  await takeImage(path, next);
  expect(compareSample(next, path, 10)).toEqual({ compared: 2, differing: [] });
  live.close();
});

test("names a table whose rows differ in the same version", async () => {
  const path = scratch.newPath();
  const live = openTestDatabase(path, 1, SCHEMA);
  write(live, WALL_MS, put("a", "1"), put("b", "1"), put("c", "1"));
  live.makeDurable();
  const image = scratch.newPath();
  await takeImage(path, image);
  write(live, WALL_MS + 1, put("c", "2"));
  expect(compareSample(image, path, 10)).toEqual({ compared: 2, differing: [] });
  live.close();
  const around = new Database(path);
  around.exec("UPDATE _patina_rows_t SET _patina_hash = _patina_hash + 1 WHERE id = 'a'");
  around.close();
  expect(compareSample(image, path, 10)).toEqual({ compared: 2, differing: ["t"] });
});
