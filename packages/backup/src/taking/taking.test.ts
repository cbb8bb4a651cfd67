/** What is taken when the due delta is impossible, and how files of a killed process are cleaned up. */
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { RowWrite } from "@patina/base";
import { type Level, type Manifest, MemoryObjectStore, readChain } from "@patina/checkpoint";
import { ReplicatedDatabase } from "@patina/database";
import { expect, onTestFinished, test } from "vitest";
import { DeltaThread } from "./delta-thread.ts";
import { takeBase } from "./base.ts";
import { Divergence } from "./divergence.ts";
import { removeCheckpointTempFiles, CheckpointWriter } from "./taking.ts";

test("an interrupted image is deleted with its journal, and the database is untouched", async () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-taking-"));
  const kept = ["state.db", "state.db-wal"];
  const left = ["checkpoint-image.db", "checkpoint-image.db-journal", "checkpoint-image.db-wal", "checkpoint-delta"];
  for (const name of [...kept, ...left]) writeFileSync(join(dir, name), "x");
  await removeCheckpointTempFiles(dir);
  expect(readdirSync(dir).sort()).toEqual(kept);
  rmSync(dir, { recursive: true });
});

/** An agent with one table and a clock that each checkpoint moves on. */
function openAgent() {
  const nodeDir = mkdtempSync(join(tmpdir(), "patina-taking-"));
  const databasePath = join(nodeDir, "state.db");
  const nodeId = "1".repeat(32);
  let nowMs = Date.UTC(2026, 11, 20, 3);
  const objects = new MemoryObjectStore("taking", () => nowMs);
  const database = new ReplicatedDatabase({
    path: databasePath,
    cluster: { name: "iad", generation: 1 },
    node: nodeId,
    newDbId: () => "2".repeat(16),
    schemaSql: "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY);",
  });
  const write = (row: RowWrite): void => void database.commit([{ kind: "rows", rows: [row] }], nowMs);
  const note = ({ id, level, takenAtMs: atMs }: Manifest): void =>
    write(database.checkpoints.buildWrite({ level, manifest: id, atMs }));
  const deltas = new DeltaThread(databasePath);
  const options = { objects, database, deltas, nodeDir, nodeId, version: "0", heartbeatMs: 300_000 };
  const taking = new CheckpointWriter({
    ...options,
    takeBase: async (request) => takeBase(objects, { ...request, databasePath, store: "", keyFile: undefined }),
    divergence: new Divergence(() => nowMs),
    onVanished: (id) => expect.unreachable(id),
  });
  onTestFinished(async () => {
    await deltas.close();
    database.close();
    rmSync(nodeDir, { recursive: true });
  });
  return {
    taking,
    write,
    note,
    /** Members do not know of it until `note`. */
    base: async (): Promise<Manifest> => {
      nowMs += 10_000;
      return taking.takeBase();
    },
    /** Returns the level that was taken. */
    delta: async (level: Level): Promise<string> => {
      nowMs += 10_000;
      const taken = await taking.takeDelta(level);
      if (typeof taken === "string") return taken;
      note(taken);
      return taken.level;
    },
    forgetDeletions: (): void => {
      const all = new Map([[database.origin, database.holdings().get(database.origin)?.head ?? 0]]);
      database.deletions.startPurge(all, database.highWater() + 1n, database.highWater() + 1n);
      while (database.maintain(100));
    },
    latestBase: async (): Promise<string | undefined> => (await readChain(objects, "iad", "latest"))[0]?.id,
  };
}

test("after forgotten deletions, a five-minute delta becomes a short one and an hourly delta a base", async () => {
  const { write, note, base, delta, forgetDeletions } = openAgent();
  for (const id of ["a", "b"]) write({ table: "t", values: { id } });
  note(await base());
  write({ table: "t", values: { id: "a" }, deleted: true });
  expect(await delta("d0")).toBe("d0");
  forgetDeletions();
  write({ table: "t", values: { id: "c" } });
  expect([await delta("d1"), await delta("d2")]).toEqual(["d0", "base"]);
});

test.each<Level>(["d0", "d1", "d2"])(
  "deltas follow a new base although a %s was taken during its upload",
  async (level) => {
    const { write, note, base, delta, latestBase } = openAgent();
    const old = await base();
    note(old);
    const uploading = await base();
    for (const [id, each] of [
      ["a", level],
      ["b", "d0"],
    ] as const) {
      write({ table: "t", values: { id } });
      await delta(each);
    }
    note(uploading);
    expect(await latestBase()).toBe(old.id);
    expect(await delta("d0")).toBe("d2");
    expect(await latestBase()).toBe(uploading.id);
    for (const [n, each] of (["d0", "d0", "d1", "d0", "d2"] as const).entries()) {
      write({ table: "t", values: { id: `later-${n}` } });
      expect([await delta(each), await latestBase()]).toEqual([each, uploading.id]);
    }
  },
);

test("deltas go on after the old base if deletions were forgotten during the upload of the new one", async () => {
  const { write, note, base, delta, forgetDeletions, latestBase } = openAgent();
  write({ table: "t", values: { id: "a" } });
  const old = await base();
  note(old);
  const uploading = await base();
  write({ table: "t", values: { id: "a" }, deleted: true });
  await delta("d0");
  forgetDeletions();
  note(uploading);
  write({ table: "t", values: { id: "b" } });
  expect([await delta("d0"), await latestBase()]).toEqual(["d0", old.id]);
});

test("a base is manual if a user is among the callers that share it, and needs no newer reader", async () => {
  const { taking, base } = openAgent();
  const [running, shared] = await Promise.all([base(), taking.takeBase({ isManual: true }), base()]);
  expect([running.manual, shared.manual, (await base()).manual]).toEqual([undefined, true, undefined]);
  expect(shared.minReader).toBe(running.minReader);
});
