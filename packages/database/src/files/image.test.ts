/**
 * An image shows one moment, whatever happens during the copy, has no free pages to carry, and is never taken of a
 * damaged file.
 */
import { closeSync, openSync, statSync, writeSync } from "node:fs";
import type { RowWrite, Write } from "@patina/base";
import { Database } from "@patina/sqlite";
import { afterAll, expect, test } from "vitest";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { openTestDatabase, Scratch, scrubbed } from "../testing/scratch-database.ts";
import { takeImage } from "./image.ts";

const SCHEMA = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, v TEXT NOT NULL DEFAULT '');";
const WALL_MS = 1_790_000_000_000;
/** Enough for several slices. */
const ROWS = 5000;
const scratch = new Scratch("image");
afterAll(() => scratch.remove());

const row = (n: number, v: string): RowWrite => ({ table: "t", values: { id: `k${n}`, v: v.repeat(1000) } });

function write(database: ReplicatedDatabase, ...writes: readonly Write[]): void {
  for (const outcome of database.commit(writes, WALL_MS)) if (!outcome.ok) throw outcome.error;
}

function filled(path: string): ReplicatedDatabase {
  const database = openTestDatabase(path, 1, SCHEMA);
  for (let n = 0; n < ROWS; n++) write(database, { kind: "rows", rows: [row(n, "a")] });
  database.makeDurable();
  return database;
}

test("leaves out rows written during the copy", async () => {
  const [path, image] = [scratch.newPath(), scratch.newPath()];
  const database = filled(path);
  const digest = database.digest();
  let slices = 0;
  const facts = await takeImage(path, image, () => {
    write(database, { kind: "rows", rows: [row(slices, "b"), row(ROWS - 1 - slices, "b")] });
    slices++;
  });
  expect(slices).toBeGreaterThan(3);
  expect(database.digest()).not.toBe(digest);
  expect(facts.digest).toBe(digest);
  expect(scrubbed(image)).toBe("");
  database.close();
});

test("leaves out the space of deleted rows", async () => {
  const [path, image] = [scratch.newPath(), scratch.newPath()];
  const database = filled(path);
  write(database, { kind: "statements", statements: [{ sql: "DELETE FROM t WHERE id > 'k1'", params: [] }] });
  database.close();
  await takeImage(path, image);
  expect(statSync(image).size).toBeLessThan(statSync(path).size / 2);
});

test("the guide's VACUUM shrinks a stopped database, which keeps its identity and its rows", () => {
  const path = scratch.newPath();
  const database = filled(path);
  write(database, { kind: "statements", statements: [{ sql: "DELETE FROM t WHERE id > 'k1'", params: [] }] });
  const before = [database.origin, database.digest(), database.holdings()];
  database.close();
  const fullBytes = statSync(path).size;
  new Database(path).exec("VACUUM").close();
  expect(statSync(path).size).toBeLessThan(fullBytes / 2);
  const shrunk = openTestDatabase(path, 1, SCHEMA);
  expect([shrunk.origin, shrunk.digest(), shrunk.holdings()]).toEqual(before);
  shrunk.close();
  expect(scrubbed(path)).toBe("");
});

test("refuses a file that the disk has damaged", async () => {
  const path = scratch.newPath();
  filled(path).close();
  const file = openSync(path, "r+");
  writeSync(file, Buffer.alloc(4096), 0, 4096, 4096 * 700);
  closeSync(file);
  await expect(takeImage(path, scratch.newPath())).rejects.toMatchObject({ code: "store-failed" });
});
