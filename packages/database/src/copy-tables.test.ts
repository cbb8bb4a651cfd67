/** A copy by plain queries has the users' data exactly, whether shown, hidden or unknown, and merges like the members themselves. */
import { afterAll, afterEach, expect, test } from "vitest";
import { Ranges, type RowWrite } from "@patina/base";
import { copyTables } from "./copy-tables.ts";
import { schemaAt, selectIn } from "./copy-source.ts";
import { createImage } from "./edit-image.ts";
import { openImage } from "./image-access.ts";
import type { ReplicatedDatabase } from "./replicated-database.ts";
import { openTestDatabase, Scratch, scrubbed } from "./testing/scratch-database.ts";

const INDEX = "CREATE TABLE placements (app TEXT NOT NULL PRIMARY KEY);\n";
const DOMAINS = "CREATE TABLE domains (name TEXT NOT NULL PRIMARY KEY, v, old TEXT);\n";
const PAIRS = "CREATE TABLE pairs (a BLOB NOT NULL, b INTEGER NOT NULL, PRIMARY KEY (a, b));\n";
const LEASES = "-- @owner worker\nCREATE TABLE leases (id TEXT NOT NULL PRIMARY KEY, worker TEXT);\n";
const ALL = INDEX + DOMAINS + PAIRS + LEASES;

const scratch = new Scratch("copy-tables");
const paths = new Map<ReplicatedDatabase, string>();
let wallMs = 1_790_000_000_000;
afterEach(() => {
  for (const database of paths.keys()) database.close();
  const findings = [...paths.values()].map(scrubbed).join("");
  paths.clear();
  if (findings !== "") throw new Error(findings);
});
afterAll(() => scratch.remove());

function member(schemaSql = INDEX): ReplicatedDatabase {
  const path = scratch.newPath();
  const database = openTestDatabase(path, paths.size + 1, schemaSql, { worker: `w${paths.size + 1}` });
  paths.set(database, path);
  return database;
}

function write(database: ReplicatedDatabase, ...rows: RowWrite[]): void {
  for (const outcome of database.commit([{ kind: "rows", rows }], ++wallMs)) if (!outcome.ok) throw outcome.error;
}

function apply(database: ReplicatedDatabase, sql: string, ignored: string[] = []): void {
  write(database, ...[database.schemas.plan(sql, ignored).write ?? []].flat());
}

function send(from: ReplicatedDatabase, to: ReplicatedDatabase): void {
  for (const [origin, { head }] of from.holdings()) {
    const { changes, empty } = from.extract(origin, Ranges.of(1, head), Infinity);
    to.apply(changes, [{ origin, versions: empty }]);
  }
}

async function copyOf(...sources: ReplicatedDatabase[]): Promise<ReplicatedDatabase> {
  const path = scratch.newPath();
  for (const [at, source] of sources.entries()) {
    const select = selectIn(paths.get(source) ?? "");
    if (at === 0) createImage(path, "iad", await schemaAt(select));
    await copyTables(path, { select, except: ["placements"], node: String(at + 1).repeat(32) });
  }
  const copy = openImage(path, "f".repeat(32));
  paths.set(copy, path);
  return copy;
}

const domain = (name: string, values: RowWrite["values"] = {}): RowWrite => ({
  table: "domains",
  values: { name, ...values },
});

test("copies the applied schema and exact values over several pages, and leaves the excepted table empty", async () => {
  const [source, other] = [member(), member()];
  apply(source, ALL);
  const values = [1n, 1, "1", 2n ** 63n - 1n, Buffer.from([0, 255]), null, "x".repeat(900_000), "y".repeat(900_000)];
  write(source, ...values.map((v, at) => domain(`d${at}`, { v })), { table: "placements", values: { app: "web" } });
  const pairs = Array.from({ length: 4500 }, (_, b) => ({ a: Buffer.from([b % 3]), b: BigInt(b) }));
  write(source, ...pairs.map((it) => ({ table: "pairs", values: it })));
  write(source, { table: "leases", values: { id: "l", worker: "w1" } });
  send(source, other);
  write(other, { table: "leases", values: { id: "l", worker: "w2" }, claim: true });

  const copy = await copyOf(source, other);
  expect(copy.schemas.current()).toEqual(source.schemas.current());
  for (const table of ["domains", "pairs", "leases"]) {
    const sql = `SELECT * FROM ${table} ORDER BY 1, 2`;
    expect(copy.read(sql)).toEqual(other.read(sql));
  }
  expect(copy.read("SELECT * FROM placements")).toEqual([]);
  const joining = member();
  send(copy, joining);
  expect(joining.digest()).toBe(copy.digest());
});

test("hidden data can be shown again or dropped, and dropped data stays erased", async () => {
  const source = member();
  apply(source, ALL);
  write(source, domain("a", { old: "hidden" }), { table: "pairs", values: { a: Buffer.from("a"), b: 1n } });
  write(source, { table: "leases", values: { id: "dropped", worker: "w1" } });
  apply(source, INDEX + DOMAINS.replace(", old TEXT", ""), ["domains.old", "pairs", "leases"]);
  write(source, source.schemas.buildDropWrite(["leases"]));

  const copy = await copyOf(source);
  expect(copy.columns("domains")).toEqual(["name", "v"]);
  expect(copy.schemas.buildDropWrite(["pairs", "domains.old"])).toMatchObject({ values: { version: 4n } });
  apply(copy, ALL);
  expect(copy.read("SELECT old, b, (SELECT count(*) FROM leases) FROM domains, pairs")).toEqual([["hidden", 1n, 0n]]);
});

test("keeps rows and values for which the source's schema has no place", async () => {
  const [wide, narrow] = [member(ALL), member(INDEX + DOMAINS.replace(", old TEXT", ""))];
  write(wide, domain("a", { old: "unknown" }), { table: "pairs", values: { a: Buffer.from("a"), b: 1n } });
  send(wide, narrow);
  const copy = await copyOf(narrow);
  apply(copy, ALL);
  expect(copy.read("SELECT old, b FROM domains, pairs")).toEqual([["unknown", 1n]]);
});

test("of members that differ, the later write or deletion wins, in either order", async () => {
  const [a, b] = [member(), member()];
  apply(a, ALL);
  write(a, domain("changed", { v: "first" }), domain("deleted"));
  send(a, b);
  write(a, domain("only-a"));
  write(b, domain("changed", { v: "second" }), { ...domain("deleted"), deleted: true }, domain("only-b"));
  for (const copy of [await copyOf(a, b), await copyOf(b, a)]) {
    expect(copy.read("SELECT name, v FROM domains ORDER BY name")).toEqual([
      ["changed", "second"],
      ["only-a", null],
      ["only-b", null],
    ]);
  }
});
