/**
 * A database of the first release, with everything that its format has: deletions, some of them forgotten, a hidden
 * column, rows of an unknown table, owned rows, a change in quarantine. Every later release must open it without loss.
 */
import { readFileSync } from "node:fs";
import { heldVersions, Ranges } from "@patina/base";
import { Database } from "@patina/sqlite";
import { afterAll, beforeEach, expect, test } from "vitest";
import type { SqliteStore } from "./replicated-database.js";
import { openStore, Scratch, scrubbed } from "./testing/scratch-database.js";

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

const machinesOf = (store: SqliteStore): string[] =>
  store.read("SELECT id, app, state, cpus FROM machines ORDER BY id").map((row) => row.map(String).join("|"));

test("opens with the same rows, holdings and digest", () => {
  const store = openStore(path, 1, "");
  expect(store.digest()).toBe(facts.digest);
  expect(Object.fromEntries([...store.holdings()].map(([origin, { head }]) => [origin, head]))).toEqual(facts.holdings);
  expect(machinesOf(store)).toEqual(facts.machines);
  expect(store.quarantinedCount()).toBe(facts.quarantined);
  expect(store.read("SELECT count(*) FROM _patina_tombstones")).toEqual([[BigInt(facts.tombstones)]]);
  expect(store.ownership("leases", ["l1"])).toEqual({ owner: "w2", epoch: 1 });
  store.close();
  expect(scrubbed(path)).toBe("");
});

test("takes writes, and sends everything to a new member", () => {
  const store = openStore(path, 1, "");
  const { origin } = store;
  const row = { table: "machines", values: { id: "m5", app: "web" } };
  expect(store.commit([{ kind: "rows", rows: [row] }], 1_800_000_000_000)).toMatchObject([{ ok: true }]);
  expect(store.holdings().get(origin)?.head).toBe((facts.holdings[origin] ?? 0) + 1);
  const peer = openStore(scratch.newPath(), 3, store.schemas.current().sql);
  for (const [from, holding] of store.holdings()) {
    const { changes, empty } = store.extract(from, heldVersions(holding), Infinity);
    peer.apply(changes, empty.isEmpty ? [] : [{ origin: from, versions: empty }]);
  }
  expect(machinesOf(peer)).toEqual(machinesOf(store));
  expect(peer.holdings().get(origin)?.gaps).toEqual(Ranges.empty);
  for (const each of [store, peer]) each.close();
});

test("knows which deletions were forgotten, and dates none later than the last stamp seen", () => {
  const store = openStore(path, 1, "");
  expect([...store.deletions.forgotten().keys()]).toEqual([store.origin]);
  expect(store.deletions.horizon).toBeGreaterThan(0n);
  expect(store.deletions.horizon).toBeLessThanOrEqual(store.highWater());
  store.close();
});

test("keeps its larger pages, until they are changed as the manual says", () => {
  const stateAt = (file: string): unknown[] => {
    const store = openStore(file, 1, "");
    const state = [store.read("PRAGMA page_size")[0]?.[0], store.digest()];
    store.close();
    return state;
  };
  expect([stateAt(path), stateAt(scratch.newPath())[0]]).toEqual([[4096n, facts.digest], 2048n]);
  new Database(path).exec("PRAGMA journal_mode = DELETE; PRAGMA page_size = 2048; VACUUM").close();
  expect([stateAt(path), scrubbed(path)]).toEqual([[2048n, facts.digest], ""]);
});
