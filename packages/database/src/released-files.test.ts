/**
 * Two database files as agents of 83e042a2 left them, with what those agents reported. The host `removed` stopped, and three days later
 * its region dropped its rows. The host `stayed` has the record of that. Every later release must open both without loss.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { heldVersions, NO_HOLDING } from "@patina/base";
import { Database } from "@patina/sqlite";
import { afterAll, expect, onTestFinished, test } from "vitest";
import type { ReplicatedDatabase } from "./replicated-database.ts";
import { readEvents } from "./tables/events.ts";
import { readMeta } from "./tables/layout.ts";
import { ORDERS } from "./tables/orders.ts";
import { openTestDatabase, Scratch, scrubbed } from "./testing/scratch-database.ts";

interface ReleasedHost {
  readonly node: string;
  readonly digest: string;
  readonly machines: readonly string[];
  /** With gzip, in base64. */
  readonly file: string;
}

const WORKERS = { stayed: "iad-1", removed: "iad-3" } as const;
type Name = keyof typeof WORKERS;

const released = JSON.parse(readFileSync(new URL("./testing/83e042a2.json", import.meta.url), "utf8")) as Readonly<
  Record<Name, ReleasedHost>
> & { readonly orders: readonly (readonly unknown[])[] };
const scratch = new Scratch("released-files");
afterAll(() => scratch.remove());

function open(name: Name, path = scratch.newPath()): ReplicatedDatabase {
  const { file, node } = released[name];
  writeFileSync(path, gunzipSync(Buffer.from(file, "base64")));
  const db = new Database(path);
  const schemaSql = readMeta(db, "schema") ?? "";
  db.close();
  const database = openTestDatabase(path, 1, schemaSql, { node, worker: WORKERS[name] });
  onTestFinished(() => database.close());
  return database;
}

test.each(["stayed", "removed"] as const)("the file of the host that %s has its rows, digest and pages", (name) => {
  const path = scratch.newPath();
  const database = open(name, path);
  expect(database.digest()).toBe(released[name].digest);
  expect(database.read("SELECT id FROM machines ORDER BY id").flat()).toEqual(released[name].machines);
  expect([database.read("PRAGMA page_size"), scrubbed(path)]).toEqual([[[2048n]], ""]);
});

test("orders stay, and each host has the tenure of its name", () => {
  const database = open("stayed");
  const rows = database.read(`SELECT worker, kind, active, detail FROM ${ORDERS.rows} ORDER BY worker, kind`);
  expect(rows.map(String)).toEqual(released.orders.map(String));
  for (const name of ["stayed", "removed"] as const)
    expect(Object.keys(database.orders.of(WORKERS[name]))).toContain(`tenure/${released[name].node}`);
});

test("events keep their order and their outcomes", () => {
  const database = open("stayed");
  const events = readEvents((sql, params) => database.read(sql, params), { sinceMs: 0, action: undefined, limit: 100 });
  expect(events.map(({ action, end }) => `${action} ${end?.outcome}`)).toEqual(
    ["delete", "remove", "auto-remove", "extend", "issue", "restore"].map((action) => `${action} done`),
  );
});

test("the removed host takes its dropped rows back", () => {
  const [stayed, removed] = [open("stayed"), open("removed")];
  for (const [origin, holding] of stayed.holdings()) {
    const lacking = heldVersions(holding).subtract(heldVersions(removed.holdings().get(origin) ?? NO_HOLDING));
    const { changes, empty } = stayed.extract(origin, lacking, Infinity);
    removed.apply(changes, empty.isEmpty ? [] : [{ origin, versions: empty }]);
  }
  expect(removed.digest()).toBe(released.stayed.digest);
  const { rewrites } = removed.droppedRows.nextRewrites(100);
  expect(rewrites.map(({ write }) => write.values)).toMatchObject([
    { id: "dropped-1", worker: "iad-3", state: "started" },
    { id: "dropped-2", worker: "iad-3", state: "started" },
  ]);
});
