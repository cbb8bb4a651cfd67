/** What a removal leaves behind, and how a host tells it from a user's deletion in a table without owners. */
import { type Change, hlcFromMs, must, type RowWrite } from "@patina/base";
import { afterAll, afterEach, beforeEach, expect, onTestFinished, test } from "vitest";
import { Database } from "@patina/sqlite";
import { defaultDatabaseLimits } from "../sqlite/limits.ts";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { openTestDatabase, Scratch } from "../testing/scratch-database.ts";
import { deletionOf } from "./worker-rows.ts";

const SCHEMA = `-- @app app
CREATE TABLE free (id TEXT NOT NULL PRIMARY KEY, app TEXT, worker TEXT, data BLOB);
-- @owner worker
CREATE TABLE owned (id TEXT NOT NULL PRIMARY KEY, worker TEXT);`;
const IDS = Array.from({ length: 30 }, (_, n) => String(n));
const scratch = new Scratch("dropped");
let hostPath: string;
let host: ReplicatedDatabase;
let other: ReplicatedDatabase;

beforeEach(() => {
  hostPath = scratch.newPath();
  host = openTestDatabase(hostPath, 1, SCHEMA, { worker: "w" });
  other = openTestDatabase(scratch.newPath(), 2, SCHEMA, {
    worker: "x",
    limits: { ...defaultDatabaseLimits, deletionsKeptMax: 10 },
  });
  write(host, host.workers.buildNameWrites(host.owners.self.node, "w"));
});
afterEach(() => [host, other].forEach((database) => database.close()));
afterAll(() => scratch.remove());

/** Both stores get it. */
function write(at: ReplicatedDatabase, rows: readonly RowWrite[], wallMs = 1000): void {
  (at === host ? other : host).apply([writeAlone(at, rows, wallMs)]);
}

function writeAlone(at: ReplicatedDatabase, rows: readonly RowWrite[], wallMs: number): Change {
  const outcome = must(at.commit([{ kind: "rows", rows }], wallMs)[0], "an outcome");
  if (!outcome.ok) throw outcome.error;
  return must(outcome.change, "a change");
}

const rescues = (): RowWrite[] => host.droppedRows.nextRewrites(100).rewrites.map((it) => it.write);

/** Returns the tombstones that are left. */
function forget(beforeMs: number): number {
  const heads = new Map([...other.holdings()].map(([origin, { head }]) => [origin, head]));
  for (let pass = 0; pass < 3; pass++) {
    other.deletions.startPurge(heads, hlcFromMs(beforeMs), hlcFromMs(9000));
    while (other.maintain(100));
  }
  return Number(other.read("SELECT count(*) FROM _patina_tombstones")[0]?.[0]);
}

test("a host takes back a drop, but no user's deletion before or after it", () => {
  const values = { app: "web", worker: "w", data: Buffer.from([0, 255]) };
  write(
    host,
    ["a", "b"].map((id) => ({ table: "free", values: { id, ...values } })),
  );
  write(other, [{ table: "free", values: { id: "a" }, deleted: true }]);
  write(other, other.droppedRows.buildDropWrites("w", other.workerRows.of("w")));
  write(host, rescues());
  expect(other.read("SELECT * FROM free")).toEqual([["b", ...Object.values(values)]]);
  write(other, [{ table: "free", values: { id: "b" }, deleted: true }]);
  expect(rescues()).toEqual([]);
  expect(host.read("SELECT key FROM _patina_meta WHERE key LIKE 'kept-row%'")).toEqual([]);
});

test.each([
  ["any client", undefined, ["kept"]],
  ["a token for its app", ["we*"], ["kept"]],
  ["a token for another app", ["db"], ["gone", "kept"]],
])("a dropped row that %s has deleted since, with no tombstone left", (_, apps, rewritten) => {
  write(
    host,
    ["gone", "kept"].map((id) => ({ table: "free", values: { id, app: "web", worker: "w" } })),
  );
  writeAlone(other, other.droppedRows.buildDropWrites("w", other.workerRows.of("w")), 2000);
  forget(5000);
  const deleteRow = (id: string): unknown => {
    const [outcome] = other.commit(
      [{ kind: "rows", rows: [{ table: "free", values: { id }, deleted: true }], apps }],
      6000,
    );
    return outcome?.ok === true && outcome.rows.length;
  };
  expect([deleteRow("gone"), deleteRow("gone"), deleteRow("never written")]).toEqual([1, 0, 0]);
  const [former, returned] = [new Database(hostPath), openTestDatabase(scratch.newPath(), 1, SCHEMA, { worker: "w" })];
  onTestFinished(() => [former, returned].forEach((it) => it.close()));
  returned.renew();
  returned.join(other.snapshot(undefined, 1 << 20).changes, new Map());
  returned.droppedRows.saveCopiesFrom(former);
  expect(returned.droppedRows.nextRewrites(9).rewrites.map((it) => it.write.values["id"])).toEqual(rewritten);
});

test("a host that gets the drop and a later deletion together takes back only the other rows", () => {
  write(
    host,
    ["gone", "kept"].map((id) => ({ table: "owned", values: { id, worker: "w" } })),
  );
  const drop = writeAlone(other, other.droppedRows.buildDropWrites("w", other.workerRows.of("w")), 2000);
  host.apply([drop, writeAlone(other, [{ table: "owned", values: { id: "gone" }, deleted: true }], 3000)]);
  expect(rescues().map(({ values }) => values["id"])).toEqual(["kept"]);
});

test("an operator's removal is not taken back, and its tombstones are forgotten", () => {
  write(
    host,
    IDS.map((id) => ({ table: "owned", values: { id, worker: "w" } })),
  );
  write(other, other.workerRows.of("w").map(deletionOf));
  expect([rescues(), forget(5000)]).toEqual([[], 0]);
});

test("tombstones of claimed rows stay, and take no room from others", () => {
  write(
    host,
    [...IDS, "last"].map((id) => ({ table: "owned", values: { id, worker: "w" } })),
  );
  write(
    other,
    IDS.map((id) => ({ table: "owned", values: { id }, deleted: true, claim: true })),
  );
  write(host, [{ table: "owned", values: { id: "last" }, deleted: true }], 6000);
  expect([forget(5000), other.deletions.areMany(), forget(7000)]).toEqual([31, false, 30]);
});

const ownedBy = (worker: string): RowWrite[] => [{ table: "owned", values: { id: "m", worker } }];

test("a row that has come back no longer counts as lost to another owner", () => {
  write(host, [...ownedBy("w"), { table: "owned", values: { id: "claimed", worker: "w" } }]);
  writeAlone(host, [{ table: "owned", values: { id: "claimed" }, deleted: true }], 2000);
  write(other, [{ table: "owned", values: { id: "claimed", worker: "x" }, claim: true }]);
  write(other, other.droppedRows.buildDropWrites("w", other.workerRows.of("w")));
  const lostKeys = () => host.owners.conflicts().fenced.flatMap(({ key }) => key);
  expect(lostKeys()).toEqual(["claimed", "m"]);
  write(host, rescues());
  expect(lostKeys()).toEqual(["claimed"]);
});

test("a host takes back a drop that was meant for the key's former owner", () => {
  const mine = writeAlone(host, ownedBy("w"), 3000);
  write(other, ownedBy("x"), 2000);
  write(other, other.droppedRows.buildDropWrites("x", other.workerRows.of("x")), 4000);
  other.apply([mine]);
  write(host, rescues(), 5000);
  expect(other.read("SELECT * FROM owned")).toEqual([["m", "w"]]);
});

test.each([false, true])("a late write of a removed host costs its successor no row (cleared: %s)", (isCleared) => {
  const { node } = other.owners.self;
  write(other, other.workers.buildNameWrites(node, "x"));
  const removal = [
    host.orders.buildWrite("x", "removal", 2000, [node]),
    host.orders.buildWrite("x", `clearing/${node}`, 2000, undefined),
  ];
  const unsent = [writeAlone(host, removal, 2000), writeAlone(host, ownedBy("w"), 3000)];
  write(other, ownedBy("x"), 4000);
  other.apply(unsent);
  if (isCleared) write(other, other.workerRows.of("x").map(deletionOf), 5000);
  write(host, rescues(), 6000);
  expect(other.read("SELECT * FROM owned")).toEqual([["m", "w"]]);
});

test("a host takes back a drop that it gets with a restore", () => {
  write(host, ownedBy("w"));
  writeAlone(other, other.droppedRows.buildDropWrites("w", other.workerRows.of("w")), 2000);
  const [former, restored] = [new Database(hostPath), openTestDatabase(scratch.newPath(), 1, SCHEMA, { worker: "w" })];
  onTestFinished(() => [former, restored].forEach((it) => it.close()));
  restored.renew();
  restored.join(other.snapshot(undefined, 1 << 20).changes, new Map());
  restored.droppedRows.saveCopiesFrom(former);
  expect(restored.droppedRows.nextRewrites(9).rewrites).toMatchObject([
    { write: { values: { id: "m", worker: "w" } } },
  ]);
});

test("dropped rows survive a restart, and are offered in batches until they are written", () => {
  write(
    host,
    IDS.map((id) => ({ table: "owned", values: { id, worker: "w" } })),
  );
  write(other, other.droppedRows.buildDropWrites("w", other.workerRows.of("w")), 2000);
  host.close();
  host = openTestDatabase(hostPath, 1, SCHEMA, { worker: "w" });
  const batches = [host.droppedRows.nextRewrites(20), host.droppedRows.nextRewrites(20)];
  expect(batches.map(({ rewrites, hasMore }) => [rewrites.length, hasMore])).toEqual([
    [20, true],
    [10, false],
  ]);
  write(host, rescues(), 3000);
  expect([other.read("SELECT count(*) FROM owned"), rescues()]).toEqual([[[30n]], []]);
});

test("a dropped row does not overwrite a write that arrives just before it is brought back", () => {
  write(host, [{ table: "free", values: { id: "a", app: "old", worker: "w" } }]);
  write(other, other.droppedRows.buildDropWrites("w", other.workerRows.of("w")), 2000);
  const rows = rescues();
  expect(rows).toHaveLength(1);
  write(other, [{ table: "free", values: { id: "a", app: "new", worker: "x" } }], 3000);
  host.commit([{ kind: "rows", rows }], 4000);
  expect(host.read("SELECT app FROM free")).toEqual([["new"]]);
});
