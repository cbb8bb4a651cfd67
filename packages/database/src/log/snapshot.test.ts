/** Reads all rows in pieces, with rows written around the engine among them, and from invalid cursors. */
import { Database } from "@patina/sqlite";
import { afterAll, expect, test } from "vitest";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { openTestDatabase, Scratch } from "../testing/scratch-database.ts";

const SCHEMA = "CREATE TABLE kv (k INTEGER NOT NULL PRIMARY KEY, v TEXT NOT NULL DEFAULT '');";
const ROWS = 200;
const scratch = new Scratch("snapshot");
afterAll(() => scratch.remove());

function filled(path: string): ReplicatedDatabase {
  const database = openTestDatabase(path, 1, SCHEMA);
  for (let k = 0; k < ROWS; k++) {
    const [outcome] = database.commit([{ kind: "rows", rows: [{ table: "kv", values: { k: 2 * k, v: "v" } }] }], 1);
    if (outcome?.ok !== true) throw outcome?.error ?? new Error("no outcome");
  }
  return database;
}

/** The number of versions with rows in the pieces from a cursor on. */
function versionsFrom(database: ReplicatedDatabase, from: Uint8Array | undefined): number {
  const versions = new Set<number>();
  let after = from;
  do {
    const { changes, next } = database.snapshot(after, 1000);
    for (const { version } of changes) versions.add(version);
    after = next;
  } while (after !== undefined);
  return versions.size;
}

test("a row written around the engine does not hide the rows after it", () => {
  const path = scratch.newPath();
  const database = filled(path);
  const around = new Database(path);
  around.prepare("INSERT INTO _patina_rows_kv (k, v) VALUES (21, 'around')").run();
  around.close();
  expect(versionsFrom(database, undefined)).toBe(ROWS);
  database.close();
});

test("an invalid cursor starts from the beginning", () => {
  const database = filled(scratch.newPath());
  const { next } = database.snapshot(undefined, 1000);
  const cursor = next ?? new Uint8Array();
  expect(versionsFrom(database, cursor)).toBeLessThan(ROWS);
  const damaged = [
    Buffer.from([1, 2, 3]),
    cursor.slice(0, -1),
    Buffer.concat([cursor, Buffer.from([9, 9])]),
    cursor.map((byte, at) => (at === 4 ? 77 : byte)),
  ];
  for (const each of damaged) expect(versionsFrom(database, each)).toBe(ROWS);
  database.close();
});

test("a piece exceeds its size by one large row at most, and the next piece continues after it", () => {
  const database = openTestDatabase(scratch.newPath(), 1, SCHEMA);
  const v = "v".repeat(100_000);
  const ks = [1n, 2n, 3n, 4n, 5n];
  for (const k of ks) database.commit([{ kind: "rows", rows: [{ table: "kv", values: { k, v } }] }], 1);
  const sizes: number[] = [];
  let after: Uint8Array | undefined;
  do {
    const { changes, next } = database.snapshot(after, 150_000);
    sizes.push(changes.length);
    after = next;
  } while (after !== undefined);
  expect(sizes).toEqual([2, 2, 1]);
  database.close();
});
