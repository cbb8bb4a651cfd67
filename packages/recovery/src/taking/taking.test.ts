/** What is taken when the due delta is impossible, and how files of a killed process are cleaned up. */
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { RowWrite } from "@patina/base";
import { type Manifest, MemoryObjectStore } from "@patina/checkpoint";
import { SqliteStore } from "@patina/store";
import { expect, test } from "vitest";
import type * as Built from "./delta-thread.js";
import { takeBase } from "./base.js";
import { Divergence } from "./divergence.js";
import { removeUntaken, Taking, type Untaken } from "./taking.js";

/** The built file, since it starts a thread from a built file. */
const built = new URL("../../dist/taking/delta-thread.js", import.meta.url).href;
const { DeltaThread } = (await import(built)) as typeof Built;

test("an interrupted image is deleted with its journal, and the database is untouched", async () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-taking-"));
  const kept = ["state.db", "state.db-wal"];
  const left = ["checkpoint-image.db", "checkpoint-image.db-journal", "checkpoint-image.db-wal", "checkpoint-delta"];
  for (const name of [...kept, ...left]) writeFileSync(join(dir, name), "x");
  await removeUntaken(dir);
  expect(readdirSync(dir).sort()).toEqual(kept);
  rmSync(dir, { recursive: true });
});

test("after forgotten deletions, a five-minute delta becomes a short one and an hourly delta a base", async () => {
  const nodeDir = mkdtempSync(join(tmpdir(), "patina-taking-"));
  const databasePath = join(nodeDir, "state.db");
  const nodeId = "1".repeat(32);
  let nowMs = Date.UTC(2026, 11, 20, 3);
  const objects = new MemoryObjectStore("taking", () => nowMs);
  const store = new SqliteStore({
    path: databasePath,
    cluster: { name: "iad", generation: 1 },
    node: nodeId,
    newDbId: () => "2".repeat(16),
    schemaSql: "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY);",
  });
  const write = (row: RowWrite): void => void store.commit([{ kind: "rows", rows: [row] }], nowMs);
  const note = ({ id, level, takenAtMs: atMs }: Manifest): void =>
    write(store.checkpoints.note({ level, manifest: id, atMs }));
  const deltas = new DeltaThread(databasePath);
  const options = { objects, store, deltas, nodeDir, databasePath, nodeId, version: "0", heartbeatMs: 300_000 };
  const taking = new Taking({
    ...options,
    takeBase: async (request) => takeBase(objects, { ...request, databasePath, store: "", keyFile: undefined }),
    divergence: new Divergence(() => nowMs),
    onVanished: (id) => expect.unreachable(id),
  });
  const levelOf = (taken: Manifest | Untaken): string => (typeof taken === "string" ? taken : taken.level);
  try {
    for (const id of ["a", "b"]) write({ table: "t", values: { id } });
    note(await taking.base());
    write({ table: "t", values: { id: "a" }, deleted: true });
    nowMs += 10_000;
    const short = await taking.delta("d0");
    expect(levelOf(short)).toBe("d0");
    note(short as Manifest);
    const all = new Map([[store.origin, store.holdings().get(store.origin)?.head ?? 0]]);
    store.deletions.noteStable(all, store.highWater() + 1n, store.highWater() + 1n);
    while (store.maintain(100));
    write({ table: "t", values: { id: "c" } });
    nowMs += 10_000;
    expect(levelOf(await taking.delta("d1"))).toBe("d0");
    expect(levelOf(await taking.delta("d2"))).toBe("base");
  } finally {
    await deltas.close();
    store.close();
    rmSync(nodeDir, { recursive: true });
  }
});
