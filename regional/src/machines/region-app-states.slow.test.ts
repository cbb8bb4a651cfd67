/** A region reads only what has changed, counts bytes while it reads, and judges machines before it leaves any out. */
import { FRESH } from "@patina/daemon/testing";
import type { AgentEvent } from "@patina/replication";
import { CURRENT_REPLICA, must, replicaStateOf, Rng, type RowWrite, type SqlValue } from "@patina/base";
import { defaultEndpointRules as rules, listMachines, type MachineRow, type OutOfService } from "@patina/endpoints";
import { systemNow } from "@patina/system";
import type { RegionPart } from "@patina/view";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { openRegionStore, type RegionStore } from "../testing/region-store.ts";
import { AppReader } from "./app-reader.ts";
import { listInstances } from "./instances.ts";
import { RegionAppStates } from "./region-app-states.ts";

let region: RegionStore;
let appStates: RegionAppStates;
let out: OutOfService;
let listeners: ((event: AgentEvent) => void)[];
const opened: RegionAppStates[] = [];

function openAppStates(): RegionAppStates {
  const { database } = region;
  const daemon = {
    database,
    replica: replicaStateOf(CURRENT_REPLICA),
    freshness: FRESH,
    members: () => [],
    onEvent: (listener: (event: AgentEvent) => void) => void listeners.push(listener),
  };
  const vouching = { reasonsToAvoid: () => ({ hosts: { worker: {} }, out }), onChanged: () => undefined };
  opened.push(new RegionAppStates({ daemon, appReader: new AppReader(database), availability: vouching, rules }));
  return must(opened.at(-1), "the app states");
}

beforeEach(() => {
  [region, out, listeners] = [openRegionStore((sql) => sql.replace("-- @owner worker\n", "")), {}, []];
  appStates = openAppStates();
});

afterEach(() => {
  for (const each of opened.splice(0)) each.close();
  region.close();
  vi.restoreAllMocks();
});

function commit(rows: readonly RowWrite[]): void {
  const [outcome] = region.database.commit([{ kind: "rows", rows }], systemNow().wallMs);
  if (outcome?.ok !== true) throw outcome?.error ?? new Error("no outcome");
  for (const listener of listeners) listener({ kind: "changed", source: "local", rows: outcome.rows });
}

function put(
  app: string,
  count: number,
  more: (n: number) => Record<string, SqlValue> = () => ({}),
  atOnce = 5000,
): void {
  const rows = Array.from({ length: count }, (_, n) => ({
    table: "machines",
    values: { id: `${app}-${n}`, app, state: "started", address: `10.0.${n >> 8}.${n & 255}:80`, ...more(n) },
  }));
  for (let at = 0; at < count; at += atOnce) commit(rows.slice(at, at + atOnce));
}

const partOf = (app: string, from = appStates): RegionPart => must(from.replyOf(app).part, "a part");
const endpointsOf = (part: RegionPart) =>
  listMachines([{ ...part, region: "iad", instances: part.machines }], rules).filter(({ isUsed }) => isUsed);

test("one changed address reads as many rows at 10,000 machines as at 100, and keeps the others", () => {
  const counts = [100, 10_000].map((count) => {
    const app = `of-${count}`;
    put(app, count);
    const before = partOf(app);
    put(app, 1, () => ({ address: "10.9.9.9:80" }));
    const [read, rows] = [vi.spyOn(region.database, "read"), vi.spyOn(region.database, "rows")];
    const after = partOf(app);
    const rowsRead = read.mock.results.flatMap(({ value }) => value as unknown[]).length;
    expect(rows).not.toHaveBeenCalled();
    vi.restoreAllMocks();
    const kept = new Set(before.machines);
    expect(after.machines.filter((row) => !kept.has(row))).toMatchObject([{ address: "10.9.9.9:80" }]);
    return rowsRead;
  });
  expect(counts).toEqual([2, 2]); // The app's class, and the row.
});

test("after any changes, the kept rows are those of a fresh read, started ones first", () => {
  const rng = new Rng(1);
  const sorted = (rows: readonly MachineRow[]): string[] => rows.map((row) => JSON.stringify(row)).sort();
  for (let step = 0; step < 300; step++) {
    const ids = new Set(Array.from({ length: 1 + rng.below(rng.pick([3, 150]) ?? 1) }, () => `m-${rng.below(150)}`));
    const rows = [...ids].map((id): RowWrite => {
      const state = rng.pick(["started", "started", "stopped", "destroyed"]) ?? "";
      const values = { id, app: rng.pick(["a", "a", "b"]) ?? "", state, meta: String(step) };
      return rng.below(6) === 0 ? { table: "machines", values: { id }, deleted: true } : { table: "machines", values };
    });
    commit(rows);
    for (const app of rng.below(2) === 0 ? ["a", "b"] : []) {
      const { class: cls, machines } = partOf(app);
      const fresh = cls === null ? [] : listInstances(region.database, app, 1000).machines;
      expect(sorted(machines)).toEqual(sorted(fresh));
      expect(machines.map(({ state }) => state === "started")).toEqual(fresh.map(({ state }) => state === "started"));
    }
  }
});

test("an app of too many bytes keeps its endpoints, says what it lacks, and is whole again once it fits", () => {
  const meta = "x".repeat(900_000);
  put("huge", 30, () => ({ meta }), 4);
  put("small", 1, () => ({ meta: "y".repeat(5000) }));
  const part = partOf("huge");
  expect([part.shortened, endpointsOf(part).length, JSON.stringify(part).length < 20_000]).toEqual([true, 30, true]);
  expect([partOf("small").shortened, appStates.oversizedAppsWarning]).toEqual([
    undefined,
    expect.stringContaining("huge (its rows lack"),
  ]);
  const page = listInstances(region.database, "huge", 1000);
  expect([page.machines.length, page.leftOut, page.machines[0]?.["meta"]]).toEqual([10, 20, meta]);
  commit(Array.from({ length: 30 }, (_, n) => ({ table: "machines", values: { id: `huge-${n}` }, deleted: true })));
  expect([partOf("huge").class, appStates.oversizedAppsWarning]).toEqual([null, undefined]);
});

test("in a full region the heaviest app gives way to one that needs less", () => {
  const meta = "x".repeat(900_000);
  const shortened = [20, 18, 17, 16, 2].map((count) => {
    put(`of-${count}`, count, () => ({ meta }), 4);
    return partOf(`of-${count}`).shortened;
  });
  expect(shortened).toEqual([undefined, undefined, undefined, true, undefined]);
  expect(["of-20", "of-18", "of-2"].map((app) => partOf(app).shortened)).toEqual([true, undefined, undefined]);
});

test("a rare tag keeps its machine although each has a tag of its own", () => {
  put("big", 10_200, (n) => ({ tags: `${n >= 10_195 ? "primary" : "replica"},host-${n}` }));
  expect(partOf("big").machines.filter(({ tags }) => String(tags).startsWith("primary"))).toHaveLength(5);
});

test("of 12,000 machines those stay that pass, and each tag has some", () => {
  put("big", 12_000, (n) => ({ worker: n < 10_000 ? "first" : "last", tags: n === 11_999 ? "primary" : "" }));
  expect(partOf("big").machines.some(({ tags }) => tags === "primary")).toBe(true);
  out = { workers: { first: "drained" } };
  const part = partOf("big");
  expect([endpointsOf(part).length, part.left_out]).toEqual([2000, 2000]);
  expect(appStates.oversizedAppsWarning).toContain("big (2000 machines are left out)");
});

test("destroyed machines fill a list up to 1,000, and make no app incomplete", () => {
  put("old", 3000, (n) => ({
    state: n % 1000 === 999 ? (["started", "stopped", "created"][Math.floor(n / 1000)] ?? "") : "destroyed",
  }));
  const { machines, left_out: leftOut } = partOf("old", openAppStates());
  const living = machines.filter(({ state }) => state !== "destroyed");
  expect([machines.length, living.length, leftOut]).toEqual([1000, 3, undefined]);
});
