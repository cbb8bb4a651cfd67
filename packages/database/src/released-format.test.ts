/**
 * A database of the first release, with everything that its format has: deletions, some of them forgotten, a hidden
 * column, rows of an unknown table, owned rows, a change in quarantine. Every later release must open it without loss.
 */
import { readFileSync } from "node:fs";
import { heldVersions, Ranges } from "@patina/base";
import { Database } from "@patina/sqlite";
import { afterAll, beforeEach, expect, test } from "vitest";
import type { ReplicatedDatabase } from "./replicated-database.ts";
import { openTestDatabase, Scratch, scrubbed } from "./testing/scratch-database.ts";

/** The first line is what the release itself reported about the file. The rest is SQL. */
const released = readFileSync(new URL("./testing/format-2.sql", import.meta.url), "utf8");
const facts = JSON.parse(released.slice("-- ".length, released.indexOf("\n"))) as {
  readonly digest: string;
  readonly holdings: Readonly<Record<string, number>>;
  readonly quarantined: number;
  readonly tombstones: number;
  readonly machines: readonly string[];
};
const scratch = new Scratch("released");
afterAll(() => scratch.remove());

let path: string;
beforeEach(() => {
  path = scratch.newPath();
  const db = new Database(path);
  db.exec(released);
  db.close();
});

const machinesOf = (database: ReplicatedDatabase): string[] =>
  database.read("SELECT id, app, state, cpus FROM machines ORDER BY id").map((row) => row.map(String).join("|"));

test("opens with the same rows, holdings and digest", () => {
  const database = openTestDatabase(path, 1, "");
  expect(database.digest()).toBe(facts.digest);
  expect(Object.fromEntries([...database.holdings()].map(([origin, { head }]) => [origin, head]))).toEqual(
    facts.holdings,
  );
  expect(machinesOf(database)).toEqual(facts.machines);
  expect(database.quarantinedCount()).toBe(facts.quarantined);
  expect(database.read("SELECT count(*) FROM _patina_tombstones")).toEqual([[BigInt(facts.tombstones)]]);
  expect(database.ownership("leases", ["l1"])).toEqual({ owner: "w2", epoch: 1 });
  database.close();
  expect(scrubbed(path)).toBe("");
});

test("takes writes, and sends everything to a new member", () => {
  const database = openTestDatabase(path, 1, "");
  const { origin } = database;
  const row = { table: "machines", values: { id: "m5", app: "web" } };
  expect(database.commit([{ kind: "rows", rows: [row] }], 1_800_000_000_000)).toMatchObject([{ ok: true }]);
  expect(database.holdings().get(origin)?.head).toBe((facts.holdings[origin] ?? 0) + 1);
  const peer = openTestDatabase(scratch.newPath(), 3, database.schemas.current().sql);
  for (const [from, holding] of database.holdings()) {
    const { changes, empty } = database.extract(from, heldVersions(holding), Infinity);
    peer.apply(changes, empty.isEmpty ? [] : [{ origin: from, versions: empty }]);
  }
  expect(machinesOf(peer)).toEqual(machinesOf(database));
  expect(peer.holdings().get(origin)?.gaps).toEqual(Ranges.empty);
  for (const each of [database, peer]) each.close();
});

test("knows which deletions were forgotten, and dates none later than the last stamp seen", () => {
  const database = openTestDatabase(path, 1, "");
  expect([...database.deletions.latestPurgedVersions().keys()]).toEqual([database.origin]);
  expect(database.deletions.horizon).toBeGreaterThan(0n);
  expect(database.deletions.horizon).toBeLessThanOrEqual(database.highWater());
  database.close();
});

test("keeps its larger pages, until they are changed as the manual says", () => {
  const stateAt = (file: string): unknown[] => {
    const database = openTestDatabase(file, 1, "");
    const state = [database.read("PRAGMA page_size")[0]?.[0], database.digest()];
    database.close();
    return state;
  };
  expect([stateAt(path), stateAt(scratch.newPath())[0]]).toEqual([[4096n, facts.digest], 2048n]);
  new Database(path).exec("PRAGMA journal_mode = DELETE; PRAGMA page_size = 2048; VACUUM").close();
  expect([stateAt(path), scrubbed(path)]).toEqual([[2048n, facts.digest], ""]);
});
