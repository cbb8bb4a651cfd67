/**
 * Opens two databases that agents of version 0.5.0 (6f3983d82) left, with the records that this release was the first
 * to write: schedulers' leases on a worker, and a router's name.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import { Database } from "@patina/sqlite";
import { afterAll, expect, onTestFinished, test } from "vitest";
import type { ReplicatedDatabase } from "./replicated-database.ts";
import { readMeta } from "./tables/layout.ts";
import { openTestDatabase, Scratch, scrubbed } from "./testing/scratch-database.ts";

interface ReleasedHost {
  readonly node: string;
  /** As the agent reported it. */
  readonly digest: string;
  /** With gzip, in base64. */
  readonly file: string;
}

const HOSTS = {
  worker: { worker: "iad-1", cluster: { name: "iad", generation: 3 } },
  router: { worker: "global-1", cluster: { name: "global", generation: 2 } },
} as const;
type Name = keyof typeof HOSTS;

const released = JSON.parse(readFileSync(new URL("./testing/6f3983d82.json", import.meta.url), "utf8")) as Readonly<
  Record<Name, ReleasedHost>
>;
const scratch = new Scratch("released-leases");
afterAll(() => scratch.remove());

function open(name: Name, path = scratch.newPath()): ReplicatedDatabase {
  const { file, node } = released[name];
  writeFileSync(path, gunzipSync(Buffer.from(file, "base64")));
  const db = new Database(path);
  const schemaSql = readMeta(db, "schema") ?? "";
  db.close();
  const database = openTestDatabase(path, 1, schemaSql, { node, ...HOSTS[name] });
  onTestFinished(() => database.close());
  return database;
}

test.each(["worker", "router"] as const)("the %s's database keeps its digest, and passes a scrub", (name) => {
  const path = scratch.newPath();
  expect([open(name, path).digest(), scrubbed(path)]).toEqual([released[name].digest, ""]);
});

test("a worker keeps its schedulers' leases and their machines", () => {
  const database = open("worker");
  expect(database.registrars.of("iad-1")).toMatchObject([
    { source: "expired", isLapsed: true },
    { source: "held", isLapsed: false },
  ]);
  expect(database.read("SELECT id FROM machines WHERE app = 'shop' ORDER BY id").flat()).toEqual([
    "iad-1/expired/1",
    "iad-1/held/1",
  ]);
});

test("a router keeps its name, and the table that a rebuild of the index preserved", () => {
  const database = open("router");
  expect(database.workers.nodesNamed("global-1")).toEqual([released.router.node]);
  expect(database.read("SELECT name FROM domains")).toEqual([["example.com"]]);
});
