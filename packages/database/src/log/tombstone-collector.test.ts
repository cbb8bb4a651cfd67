/**
 * The database does not grow under constant writes and deletions, and collecting tombstones changes nothing that
 * readers see.
 */
import { type Change, must, type RowWrite } from "@patina/base";
import { afterEach, beforeEach, expect, test } from "vitest";
import { defaultStoreLimits } from "../sqlite/limits.js";
import type { SqliteStore } from "../replicated-database.js";
import { openStore, Scratch, scrubbed } from "../testing/scratch-database.js";

const SCHEMA = "-- @app app\nCREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, app TEXT NOT NULL DEFAULT '');";
const WALL = 1_790_000_000_000;
const LATER = BigInt(WALL + 3_600_000) << 16n;
let scratch: Scratch;
let path: string;
let store: SqliteStore;

beforeEach(() => {
  scratch = new Scratch("collector");
  path = scratch.newPath();
  store = openStore(path, 1, SCHEMA);
});

afterEach(() => {
  store.close();
  const found = scrubbed(path);
  scratch.remove();
  if (found !== "") throw new Error(found);
});

function write(...rows: RowWrite[]): Change {
  const [outcome] = store.commit([{ kind: "rows", rows }], WALL);
  if (outcome?.ok !== true) throw must(outcome, "an outcome").error;
  return must(outcome.change, "a change");
}

const put = (id: string, app = "web"): RowWrite => ({ table: "t", values: { id, app } });
const gone = (id: string): RowWrite => ({ table: "t", values: { id }, deleted: true });
const count = (table: string): number => Number(store.read(`SELECT count(*) FROM ${table}`)[0]?.[0]);
const finish = (): void => {
  while (store.maintain(7));
};

test("forgets only tombstones of stable versions that are old enough", () => {
  write(put("a"), put("b"), put("c"));
  const [first, second] = [write(gone("a")), write(gone("b"))];
  store.deletions.noteStable(new Map([[store.origin, first.version]]), LATER, LATER);
  finish();
  expect(count("_patina_tombstones")).toBe(1);
  store.deletions.noteStable(new Map([[store.origin, second.version]]), second.hlc, second.hlc);
  finish();
  expect(count("_patina_tombstones")).toBe(1);
  store.deletions.noteStable(new Map([[store.origin, second.version]]), second.hlc + 1n, second.hlc + 1n);
  finish();
  expect(count("_patina_tombstones")).toBe(0);
  expect(store.read("SELECT id FROM t")).toEqual([["c"]]);
});

test("tombstones count as many beyond half of the limit", () => {
  store.close();
  store = openStore(path, 1, SCHEMA, { limits: { ...defaultStoreLimits, deletionsKeptMax: 4 } });
  const areMany = ["a", "b", "c"].map((id) => {
    write(put(id));
    write(gone(id));
    return store.deletions.areMany();
  });
  expect(areMany).toEqual([false, false, true]);
});

test("beyond the limit, forgets the oldest tombstones that every member knows, and none that is too young", () => {
  store.close();
  store = openStore(path, 1, SCHEMA, { limits: { ...defaultStoreLimits, deletionsKeptMax: 10 } });
  const ids = Array.from({ length: 40 }, (_, i) => `m${String(i).padStart(2, "0")}`);
  write(...ids.map((id) => put(id)));
  const deleted = ids.map((id) => write(gone(id)));
  const kept = (): unknown[] => store.read("SELECT hlc FROM _patina_tombstones ORDER BY hlc").map(([hlc]) => hlc);
  const stampsFrom = (first: number): unknown[] => deleted.slice(first).map(({ hlc }) => hlc);
  const pass = (beforeIfMany: bigint): void => {
    store.deletions.noteStable(new Map([[store.origin, deleted.length + 1]]), 0n, beforeIfMany);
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
  expect(store.deletions.forgotten()).toEqual(new Map([[store.origin, must(deleted[29], "a deletion").version]]));
});

test("keeps an app's high-water mark after its deleted rows are forgotten", () => {
  write(put("a"), put("b", "api"));
  const last = write(gone("a"));
  const high = store.apps.highWater("t", "web");
  expect(high).toBe(last.hlc);
  store.deletions.noteStable(new Map([[store.origin, last.version]]), LATER, LATER);
  finish();
  expect(store.apps.highWater("t", "web")).toBe(high);
});

test("a hundred updates of every row leave no more data than one", () => {
  const ids = Array.from({ length: 50 }, (_, i) => `m${i}`);
  const sizes: number[] = [];
  for (let life = 0; life < 100; life++) {
    write(...ids.map((id) => put(id)));
    const last = write(...ids.map(gone));
    store.deletions.noteStable(new Map([[store.origin, last.version]]), LATER, LATER);
    finish();
    sizes.push(count("_patina_tombstones"));
  }
  expect(Math.max(...sizes)).toBe(0);
  expect(store.tableDigests()).toEqual({});
});

test("tombstones that must stay do not keep the log from being swept", () => {
  const ids = Array.from({ length: 50 }, (_, i) => `m${i}`);
  write(...ids.map((id) => put(id)));
  write(...ids.map(gone));
  for (let life = 0; life < 60; life++) write(...ids.map((id) => put(`kept ${id}`, `app ${life}`)));
  const logged = (): number => Number(store.read("SELECT sum(count) FROM _patina_log")[0]?.[0]);
  expect(logged()).toBe(62 * 50);
  for (let i = 0; i < 200; i++) {
    store.deletions.noteStable(new Map(), LATER, LATER); // The next round begins before all of them were checked.
    store.maintain(40);
  }
  expect(logged()).toBe(2 * 50);
  expect(count("_patina_tombstones")).toBe(50);
});

test("syncs nothing after the store was made durable, if a write changes nothing", () => {
  write(put("own"));
  expect(store.isDurable).toBe(true);
  const other = openStore(scratch.newPath(), 2, SCHEMA);
  const [outcome] = other.commit([{ kind: "rows", rows: [put("x")] }], WALL);
  other.close();
  store.apply([must(outcome?.ok === true ? outcome.change : undefined, "a change")]);
  expect(store.isDurable).toBe(false);
  store.commit([{ kind: "rows", rows: [put("x")] }], WALL); // An unchanged row, so nothing is synced.
  expect(store.isDurable).toBe(false);
  store.makeDurable();
  expect(store.isDurable).toBe(true);
});
