/** What a copy records about forgotten deletions, and about its start from a checkpoint. */
import { readFileSync } from "node:fs";
import { type Change, headsOf, must, originId } from "@patina/base";
import { Database } from "@patina/sqlite";
import { afterEach, beforeEach, expect, test } from "vitest";
import { adoptImage } from "./adopt-image.ts";
import { takeDelta } from "./files/delta.ts";
import { salvage } from "./files/salvage.ts";
import { takeImage } from "./files/image.ts";
import type { ReplicatedDatabase } from "./replicated-database.ts";
import { openTestDatabase, Scratch } from "./testing/scratch-database.ts";

const SCHEMA = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY);";
let scratch: Scratch;
beforeEach(() => void (scratch = new Scratch("deletions")));
afterEach(() => scratch.remove());

test("a copy from a checkpoint stays marked through restarts until it has caught up with every member", async () => {
  const [path, image] = [scratch.newPath(), scratch.newPath()];
  const database = openTestDatabase(path, 1, SCHEMA);
  expect(database.deletions.isFromCheckpoint).toBe(false);
  const { digest } = await takeImage(path, image);
  database.close();
  adoptImage(image, { cluster: "iad", digest, generation: 1 });
  const isStill = [1, 2].map((turn) => {
    const copy = openTestDatabase(image, 2, SCHEMA);
    const { isFromCheckpoint } = copy.deletions;
    if (turn === 2) copy.deletions.noteCaughtUp();
    expect(copy.deletions.isFromCheckpoint).toBe(turn === 1);
    copy.close();
    return isFromCheckpoint;
  });
  expect(isStill).toEqual([true, true]);
  const after = openTestDatabase(image, 2, SCHEMA);
  expect(after.deletions.isFromCheckpoint).toBe(false);
  after.close();
});

test("a peer's forgotten deletions are recorded, and no delta starts from a state that may hold the deleted rows", () => {
  const path = scratch.newPath();
  const database = openTestDatabase(path, 1, SCHEMA);
  const other = originId("2".repeat(32), "3".repeat(16));
  database.merges.finish(new Map(), { heads: new Map([[other, 7]]), horizon: 20n, settled: new Map([[other, 7]]) });
  database.merges.finish(new Map(), { heads: new Map([[other, 5]]), horizon: 10n, settled: new Map([[other, 5]]) });
  expect([database.deletions.latestPurgedVersions(), database.deletions.horizon]).toEqual([new Map([[other, 7]]), 20n]);
  database.close();
  const again = openTestDatabase(path, 1, SCHEMA);
  expect(again.deletions.latestPurgedVersions()).toEqual(new Map([[other, 7]]));
  again.close();
  expect(takeDelta(path, new Map(), scratch.newPath()).kind).toBe("collected");
});

function write(database: ReplicatedDatabase, id: string, wallMs: number, deleted = false): Change {
  const [outcome] = database.commit([{ kind: "rows", rows: [{ table: "t", values: { id }, deleted }] }], wallMs);
  return must(outcome?.ok === true ? outcome.change : undefined, "a change");
}

/** A store that has the row `kept`, and has forgotten the deletion of `k` at 3,000 ms. */
function forgetful(): { database: ReplicatedDatabase; path: string } {
  const path = scratch.newPath();
  const database = openTestDatabase(path, 1, SCHEMA);
  for (const id of ["kept", "k"]) write(database, id, 1000);
  const { hlc } = write(database, "k", 3000, true);
  database.deletions.startPurge(headsOf(database.holdings()), hlc + 1n, hlc + 1n);
  while (database.maintain(100));
  return { database, path };
}

test("no delta has a write that is older than a forgotten deletion, since the state before may still have the tombstone", () => {
  const { database, path } = forgetful();
  const [since, cutOff] = [database.holdings(), openTestDatabase(scratch.newPath(), 2, SCHEMA)];
  write(database, "new", 4000);
  expect(takeDelta(path, since, scratch.newPath()).kind).toBe("delta");
  database.apply([write(cutOff, "k", 2000)]);
  expect(takeDelta(path, since, scratch.newPath()).kind).toBe("collected");
  for (const each of [database, cutOff]) each.close();
});

test("in a database of an earlier release that has forgotten deletions, all held versions are settled", () => {
  const { database, path } = forgetful();
  database.close();
  new Database(path).exec("DELETE FROM _patina_meta WHERE key = 'settled'").close();
  for (const id of ["upgraded", "restarted"]) {
    const again = openTestDatabase(path, 1, SCHEMA);
    expect([...again.deletions.versionsHeldAtPurge().values()]).toEqual([3]);
    write(again, id, 5000);
    again.close();
  }
});

test("a copy notices a row that was removed around the engine, before a peer takes that for a deletion", () => {
  const { database, path } = forgetful();
  expect(database.merges.hasAllRows()).toBe(true);
  new Database(path).exec("DELETE FROM _patina_rows_t").close();
  expect(database.merges.hasAllRows()).toBe(false);
  database.close();
});

test("a rollback salvages a deletion whose tombstone is gone, but not a row that this copy never had", () => {
  const [path, restored, file] = [scratch.newPath(), scratch.newPath(), scratch.newPath()];
  const [database, earlier] = [openTestDatabase(path, 1, SCHEMA), openTestDatabase(restored, 2, SCHEMA)];
  earlier.apply(["kept", "forgotten", "remembered"].map((id) => write(database, id, 1000)));
  write(earlier, "elsewhere", 1000);
  const { hlc } = write(database, "forgotten", 3000, true);
  database.deletions.startPurge(headsOf(database.holdings()), hlc + 1n, hlc + 1n);
  while (database.maintain(100));
  write(database, "remembered", 4000, true);
  for (const each of [database, earlier]) each.close();
  salvage(path, earlier.holdings(), file, { restored });
  const lines = readFileSync(file, "utf8").trim().split("\n");
  expect(lines.map((line): unknown => JSON.parse(line))).toMatchObject([
    { values: { id: "remembered" }, deleted: true },
    { values: { id: "forgotten" }, deleted: true, forgotten: true },
  ]);
});

test("purged deletions are found across the pages of a restored database that is in use", () => {
  const [path, restored, file] = [scratch.newPath(), scratch.newPath(), scratch.newPath()];
  const [database, live] = [openTestDatabase(path, 1, SCHEMA), openTestDatabase(restored, 2, SCHEMA)];
  const ids = Array.from({ length: 4000 }, (_, n) => String(n).padStart(4, "0"));
  live.apply(ids.map((id) => write(database, id, 1000)));
  const kept = live.holdings();
  const deleted = ["0000", "1999", "2000", "3999"];
  const last = deleted.map((id) => write(database, id, 3000, true).hlc).at(-1) ?? 0n;
  database.deletions.startPurge(headsOf(database.holdings()), last + 1n, last + 1n);
  while (database.maintain(100));
  database.close();
  write(live, "new", 2000);
  salvage(path, kept, file, { restored });
  live.close();
  const lines = readFileSync(file, "utf8").trim().split("\n");
  expect(lines.map((line): unknown => JSON.parse(line))).toMatchObject(deleted.map((id) => ({ values: { id } })));
});
