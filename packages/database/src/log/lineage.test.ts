/** What a database knows of its copies after a restart. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { ReplicatedDatabase } from "../replicated-database.ts";

let dir: string;
let ids = 0;
beforeEach(() => void (dir = mkdtempSync(join(tmpdir(), "patina-lineage-"))));
afterEach(() => rmSync(dir, { recursive: true }));

function startAt<T>(place: string | undefined, work: (database: ReplicatedDatabase) => T, node = "1"): T {
  const database = new ReplicatedDatabase({
    path: join(dir, "state.db"),
    cluster: { name: "iad", generation: 1 },
    node: node.repeat(32),
    newDbId: () => String(++ids).padStart(16, "0"),
    schemaSql: "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY);",
    ...(place !== undefined && { place }),
  });
  try {
    return work(database);
  } finally {
    database.close();
  }
}

const hasMovedAt = (place?: string, node?: string): boolean => startAt(place, ({ lineage }) => lineage.hasMoved, node);

test("a database in another place has moved, until it has a new id", () => {
  expect([hasMovedAt(), hasMovedAt("a"), hasMovedAt("a")]).toEqual([false, false, false]);
  expect([hasMovedAt("b"), hasMovedAt("b")]).toEqual([true, true]);
  startAt("b", (database) => database.renew());
  expect([hasMovedAt("b"), hasMovedAt("a"), hasMovedAt("c", "2")]).toEqual([false, true, false]);
});

test("a fork outlasts the process that found it", () => {
  const forks = new Map([["1".repeat(48), 7]]);
  startAt("a", ({ lineage }) => lineage.setForks(forks));
  expect(startAt("a", ({ lineage }) => lineage.forks)).toEqual(forks);
});
