/** What a removal leaves behind, and how a host tells it from a user's deletion in a table without owners. */
import { hlcFromMs, must, type RowWrite } from "@patina/base";
import { afterAll, afterEach, beforeEach, expect, test } from "vitest";
import { defaultStoreLimits } from "../sqlite/limits.js";
import type { SqliteStore } from "../sqlite-store.js";
import { openStore, Scratch } from "../testing/scratch-store.js";
import { deletionOf } from "./worker-rows.js";

const SCHEMA = `-- @app app
CREATE TABLE free (id TEXT NOT NULL PRIMARY KEY, app TEXT, worker TEXT, data BLOB);
-- @owner worker
CREATE TABLE owned (id TEXT NOT NULL PRIMARY KEY, worker TEXT);`;
const IDS = Array.from({ length: 30 }, (_, n) => String(n));
const scratch = new Scratch("dropped");
let host: SqliteStore;
let other: SqliteStore;

beforeEach(() => {
  host = openStore(scratch.newPath(), 1, SCHEMA, { worker: "w" });
  other = openStore(scratch.newPath(), 2, SCHEMA, { limits: { ...defaultStoreLimits, deletionsKeptMax: 10 } });
  write(host, host.workers.naming(host.owners.self.node, "w"));
});
afterEach(() => [host, other].forEach((store) => store.close()));
afterAll(() => scratch.remove());

/** Both stores get it. */
function write(at: SqliteStore, rows: readonly RowWrite[], wallMs = 1000): void {
  const outcome = must(at.commit([{ kind: "rows", rows }], wallMs)[0], "an outcome");
  if (!outcome.ok) throw outcome.error;
  (at === host ? other : host).apply([must(outcome.change, "a change")]);
}

const rescues = (): RowWrite[] => host.droppedRows.nextRescues(100).rescues.map((it) => it.write);

/** Returns the tombstones that are left. */
function forget(beforeMs: number): number {
  const heads = new Map([...other.holdings()].map(([origin, { head }]) => [origin, head]));
  for (let pass = 0; pass < 3; pass++) {
    other.deletions.noteStable(heads, hlcFromMs(beforeMs), hlcFromMs(9000));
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
  write(other, other.droppedRows.dropping("w", other.workerRows.of("w")));
  write(host, rescues());
  expect(other.read("SELECT * FROM free")).toEqual([["b", ...Object.values(values)]]);
  write(other, [{ table: "free", values: { id: "b" }, deleted: true }]);
  expect(rescues()).toEqual([]);
  expect(host.read("SELECT key FROM _patina_meta WHERE key LIKE 'kept-row%'")).toEqual([]);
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
