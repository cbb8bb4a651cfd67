/**
 * The database does not grow under constant writes and deletions, and collecting tombstones changes nothing that
 * readers see.
 */
import { type Change, must, type RowWrite } from "@patina/base";
import { afterEach, beforeEach, expect, test } from "vitest";
import { defaultDatabaseLimits } from "../sqlite/limits.ts";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { openTestDatabase, Scratch, scrubbed } from "../testing/scratch-database.ts";

const SCHEMA = "-- @app app\nCREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, app TEXT NOT NULL DEFAULT '');";
const WALL = 1_790_000_000_000;
const LATER = BigInt(WALL + 3_600_000) << 16n;
let scratch: Scratch;
let path: string;
let database: ReplicatedDatabase;

beforeEach(() => {
  scratch = new Scratch("collector");
  path = scratch.newPath();
  database = openTestDatabase(path, 1, SCHEMA);
});

afterEach(() => {
  database.close();
  const found = scrubbed(path);
  scratch.remove();
  if (found !== "") throw new Error(found);
});

function write(...rows: RowWrite[]): Change {
  const [outcome] = database.commit([{ kind: "rows", rows }], WALL);
  if (outcome?.ok !== true) throw must(outcome, "an outcome").error;
  return must(outcome.change, "a change");
}

const put = (id: string, app = "web"): RowWrite => ({ table: "t", values: { id, app } });
const gone = (id: string): RowWrite => ({ table: "t", values: { id }, deleted: true });
const count = (table: string): number => Number(database.read(`SELECT count(*) FROM ${table}`)[0]?.[0]);
const finish = (): void => {
  while (database.maintain(7));
};

test("forgets only tombstones of stable versions that are old enough", () => {
  write(put("a"), put("b"), put("c"));
  const [first, second] = [write(gone("a")), write(gone("b"))];
  database.deletions.startPurge(new Map([[database.origin, first.version]]), LATER, LATER);
  finish();
  expect(count("_patina_tombstones")).toBe(1);
  database.deletions.startPurge(new Map([[database.origin, second.version]]), second.hlc, second.hlc);
  finish();
  expect(count("_patina_tombstones")).toBe(1);
  database.deletions.startPurge(new Map([[database.origin, second.version]]), second.hlc + 1n, second.hlc + 1n);
  finish();
  expect(count("_patina_tombstones")).toBe(0);
  expect(database.read("SELECT id FROM t")).toEqual([["c"]]);
});

test("tombstones count as many beyond half of the limit", () => {
  database.close();
  database = openTestDatabase(path, 1, SCHEMA, { limits: { ...defaultDatabaseLimits, deletionsKeptMax: 4 } });
  const areMany = ["a", "b", "c"].map((id) => {
    write(put(id));
    write(gone(id));
    return database.deletions.areMany();
  });
  expect(areMany).toEqual([false, false, true]);
});

test("beyond the limit, forgets the oldest tombstones that every member knows, and none that is too young", () => {
  database.close();
  database = openTestDatabase(path, 1, SCHEMA, { limits: { ...defaultDatabaseLimits, deletionsKeptMax: 10 } });
  const ids = Array.from({ length: 40 }, (_, i) => `m${String(i).padStart(2, "0")}`);
  write(...ids.map((id) => put(id)));
  const deleted = ids.map((id) => write(gone(id)));
  const kept = (): unknown[] => database.read("SELECT hlc FROM _patina_tombstones ORDER BY hlc").map(([hlc]) => hlc);
  const stampsFrom = (first: number): unknown[] => deleted.slice(first).map(({ hlc }) => hlc);
  const pass = (beforeIfMany: bigint): void => {
    database.deletions.startPurge(new Map([[database.origin, deleted.length + 1]]), 0n, beforeIfMany);
    finish();
  };
  const stampOf = (n: number): bigint => must(deleted[n], "a deletion").hlc;
  pass(stampOf(36)); // This pass counts the tombstones, and the next one makes room.
  expect(kept()).toEqual(stampsFrom(0));
  pass(stampOf(36));
  expect(kept()).toEqual(stampsFrom(30));
  pass(stampOf(25));
  pass(stampOf(25));
  expect(kept()).toEqual(stampsFrom(30));
  expect(database.deletions.latestPurgedVersions()).toEqual(
    new Map([[database.origin, must(deleted[29], "a deletion").version]]),
  );
});

test("keeps an app's high-water mark after its deleted rows are forgotten", () => {
  write(put("a"), put("b", "api"));
  const last = write(gone("a"));
  const high = database.apps.latestTimestamp("t", "web");
  expect(high).toBe(last.hlc);
  database.deletions.startPurge(new Map([[database.origin, last.version]]), LATER, LATER);
  finish();
  expect(database.apps.latestTimestamp("t", "web")).toBe(high);
});

test("a hundred updates of every row leave no more data than one", () => {
  const ids = Array.from({ length: 50 }, (_, i) => `m${i}`);
  const sizes: number[] = [];
  for (let life = 0; life < 100; life++) {
    write(...ids.map((id) => put(id)));
    const last = write(...ids.map(gone));
    database.deletions.startPurge(new Map([[database.origin, last.version]]), LATER, LATER);
    finish();
    sizes.push(count("_patina_tombstones"));
  }
  expect(Math.max(...sizes)).toBe(0);
  expect(database.tableDigests()).toEqual({});
});

test("tombstones that must stay do not keep the log from being swept", () => {
  const ids = Array.from({ length: 50 }, (_, i) => `m${i}`);
  write(...ids.map((id) => put(id)));
  write(...ids.map(gone));
  for (let life = 0; life < 60; life++) write(...ids.map((id) => put(`kept ${id}`, `app ${life}`)));
  const logged = (): number => Number(database.read("SELECT sum(count) FROM _patina_log")[0]?.[0]);
  expect(logged()).toBe(62 * 50);
  for (let i = 0; i < 200; i++) {
    database.deletions.startPurge(new Map(), LATER, LATER); // The next round begins before all of them were checked.
    database.maintain(40);
  }
  expect(logged()).toBe(2 * 50);
  expect(count("_patina_tombstones")).toBe(50);
});

test("syncs nothing after the store was made durable, if a write changes nothing", () => {
  write(put("own"));
  expect(database.isDurable).toBe(true);
  const other = openTestDatabase(scratch.newPath(), 2, SCHEMA);
  const [outcome] = other.commit([{ kind: "rows", rows: [put("x")] }], WALL);
  other.close();
  database.apply([must(outcome?.ok === true ? outcome.change : undefined, "a change")]);
  expect(database.isDurable).toBe(false);
  database.commit([{ kind: "rows", rows: [put("x")] }], WALL); // An unchanged row, so nothing is synced.
  expect(database.isDurable).toBe(false);
  database.makeDurable();
  expect(database.isDurable).toBe(true);
});
