/** Which checkpoints a node starts from. */
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { AppError, type ErrorCode, hlcFromMs, must, parseHoldings, type Write } from "@patina/base";
import {
  clusterStoreUrl,
  guardWrites,
  type Manifest,
  manifestKey,
  MemoryObjectStore,
  type ObjectStore,
  openGeneration,
  openObjectStore,
  readManifest,
  takeCheckpoint,
} from "@patina/checkpoint";
import { ReplicatedDatabase, takeDelta, takeImage } from "@patina/database";
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from "vitest";
import { prepareDataDir } from "./prepare-data-dir.ts";
import { timestampFloorOf } from "./restore-chains.ts";
import { GenerationWatch } from "./generation-watch.ts";
import type { StartOptions } from "./start-options.ts";
import { saveRowsNow } from "../testing/saved-rows.ts";

const SCHEMA = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY);";
const HOUR = 3_600_000;
const DAY = 24 * HOUR;
const START = Date.UTC(2026, 10, 24);

let dir: string;
let nowMs: number;
let databases: number;
let objects: MemoryObjectStore;
let said: string[];

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "patina-starting-"));
  [nowMs, databases, said] = [START, 0, []];
  objects = new MemoryObjectStore("starting", () => nowMs);
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const dirOf = (node: string): string => join(dir, node);
const databaseOf = (node: string): string => join(dirOf(node), "state.db");
const put = (id: string): Write => ({ kind: "rows", rows: [{ table: "t", values: { id } }] });
const remove = (id: string): Write => ({
  kind: "statements",
  statements: [{ sql: "DELETE FROM t WHERE id = ?", params: [id] }],
});

function openDatabase(node: string, generation: number): ReplicatedDatabase {
  mkdirSync(dirOf(node), { recursive: true });
  return new ReplicatedDatabase({
    path: databaseOf(node),
    cluster: { name: "iad", generation },
    node: Buffer.from(node).toString("hex").padStart(32, "0"),
    newDbId: () => (++databases).toString(16).padStart(16, "d"),
    schemaSql: SCHEMA,
  });
}

/** Opens a node's database, writes, and closes it again. Returns the ids that it then holds. */
function write(node: string, generation: number, ...writes: Write[]): string[] {
  const database = openDatabase(node, generation);
  try {
    for (const each of writes) {
      const [outcome] = database.commit([each], nowMs);
      if (outcome?.ok !== true) throw outcome?.error ?? new Error("no outcome");
    }
    return database.read("SELECT id FROM t ORDER BY id").map(([id]) => String(id));
  } finally {
    database.close();
  }
}

async function checkpointOf(node: string, takenAtMs = nowMs): Promise<Manifest> {
  const path = join(dir, `image-${takenAtMs}`);
  const { holdings, hlc, ...facts } = await takeImage(databaseOf(node), path);
  const origin = must(Object.keys(holdings)[0], "an origin");
  return takeCheckpoint({
    objects,
    cluster: "iad",
    path,
    facts: {
      ...facts,
      level: "base",
      parent: null,
      takenAtMs,
      by: { node: origin.slice(0, 32), origin },
      app: "test",
      holdings: parseHoldings(holdings),
      hlc: BigInt(hlc),
    },
  });
}

/** A delta of `node` since `parent`. */
async function deltaOf(node: string, parent: Manifest): Promise<Manifest> {
  const path = join(dir, `delta-${nowMs}`);
  const delta = takeDelta(databaseOf(node), parseHoldings(parent.holdings), path);
  if (delta.kind !== "delta") throw new Error(delta.kind);
  const { holdings, hlc, ...facts } = delta.facts;
  return takeCheckpoint({
    objects,
    cluster: "iad",
    path,
    facts: {
      ...facts,
      level: "d0",
      parent: parent.id,
      takenAtMs: nowMs,
      by: parent.by,
      app: "test",
      holdings: parseHoldings(holdings),
      hlc: BigInt(hlc),
    },
  });
}

/** Changes the bytes of everything that this checkpoint stored. */
async function damage({ content }: Manifest): Promise<void> {
  const keys = await objects.list("v1/");
  for (const { id } of content.chunks) {
    for (const { key } of keys.filter((found) => found.key.includes(id))) {
      await objects.delete(key);
      await objects.putIfAbsent(key, new Uint8Array([1, 2, 3]));
    }
  }
}

async function open(generation: number, manifest: Manifest | undefined): Promise<void> {
  const floor = String(manifest === undefined ? 0n : timestampFloorOf(manifest, nowMs));
  const facts = { generation, parent: generation - 1, reason: "rollback", atMs: nowMs, by: "test", floor };
  await openGeneration(objects, "iad", { ...facts, manifestId: manifest?.id });
}

const start = async (
  node: string,
  more: { bootstrap?: boolean; store?: ObjectStore; lookWithinMs?: number } & Pick<
    StartOptions,
    "generationAtSeeds" | "onWaiting"
  > = {},
): Promise<number> =>
  prepareDataDir({
    ...more,
    objects: more.store ?? objects,
    cluster: "iad",
    nodeDir: dirOf(node),
    bootstrap: more.bootstrap ?? true,
    say: (message) => void said.push(message),
  });

const beside = (node: string): string[] => readdirSync(dir).filter((name) => name.startsWith(`${node}.`));

test("a node without data does not start in an empty store beside the checkpoints of a shared one", async () => {
  const url = `file://${dir}/store`;
  const store = openObjectStore(clusterStoreUrl(url, "iad"));
  expect(await start("first", { store })).toBe(1);
  write("former", 1, put("a"));
  await openObjectStore(url).putIfAbsent(manifestKey("iad", (await checkpointOf("former")).id), Buffer.from("{}"));
  await expect(start("second", { store })).rejects.toMatchObject({ code: "store-differs" });
  expect(await start("former", { store })).toBe(1);
});

/**
 * Two nodes have `a` and `b`. One of them also has `late`, and the region was rolled back to a checkpoint before that write.
 */
async function rolledBack(): Promise<void> {
  write("live", 1, put("a"), put("b"));
  const manifest = await checkpointOf("live");
  write("straggler", 1, put("a"), put("b"), put("late"));
  writeFileSync(join(dirOf("straggler"), "node.json"), "its own");
  nowMs += HOUR;
  await open(2, manifest);
  expect(await start("live")).toBe(2);
  expect(write("live", 2)).toEqual(["a", "b"]);
}

describe("a node whose generation was rolled back", () => {
  beforeEach(rolledBack);

  const salvaged = (): string => {
    saveRowsNow(dirOf("straggler"), (message) => void said.push(message));
    const [quarantine] = beside("straggler");
    return readFileSync(join(dir, must(quarantine, "a quarantine"), "salvage.ndjson"), "utf8");
  };

  test("starts from the checkpoint that opened the generation", async () => {
    nowMs += HOUR / 2;
    expect(await start("straggler")).toBe(2);
    expect(write("straggler", 2)).toEqual(["a", "b"]);
    expect(salvaged()).toContain("late");
    expect(readFileSync(join(dirOf("straggler"), "node.json"), "utf8")).toBe("its own");
  });

  test("saves the readable rows of a damaged database, and logs that it skipped others", async () => {
    const database = openDatabase("straggler", 1);
    database.apply([{ origin: "f".repeat(48), version: 1, hlc: hlcFromMs(START), body: Uint8Array.of(255) }]);
    database.close();
    expect(await start("straggler")).toBe(2);
    expect(salvaged()).toContain("late");
    expect(said).toContain("some rows are unreadable and were not saved");
  });

  test("does not overwrite the directory that an earlier restore moved aside", async () => {
    const earlier = "straggler.replaced-by-generation-2";
    mkdirSync(dirOf(earlier));
    writeFileSync(databaseOf(earlier), "earlier data");
    expect(await start("straggler")).toBe(2);
    expect(readFileSync(databaseOf(earlier), "utf8")).toBe("earlier data");
    saveRowsNow(dirOf("straggler"));
    expect(readFileSync(join(dir, `${earlier}-2`, "salvage.ndjson"), "utf8")).toContain("late");
  });

  test("refuses to restore, and keeps its data in place, if the generation's only checkpoint is damaged", async () => {
    await damage(await readManifest(objects, "iad", "latest"));
    await expect(start("straggler")).rejects.toMatchObject({ code: "checkpoint-damaged" });
    expect(write("straggler", 1)).toEqual(["a", "b", "late"]);
  });

  test("starts as it is while the store is slow, hears of the rollback, and restores at its next start", async () => {
    const store: ObjectStore = {
      ...guardWrites(objects, async () => undefined),
      list: async (prefix, range) => delay(20).then(async () => objects.list(prefix, range)),
    };
    expect(await start("straggler", { store, lookWithinMs: 1 })).toBe(1);
    const ended = await new Promise((onRestore, onFailed) => {
      const watch = new GenerationWatch({
        objects: store,
        cluster: { name: "iad", generation: 1 },
        whyUnread: "slow",
        others: () => 1,
        checkOwnership: async () => "own",
        onRestore,
        onFailed,
      });
      onTestFinished(() => watch.close());
    });
    expect(ended).toMatchObject({ generation: 2 });
    expect(await start("straggler", { store })).toBe(2);
    expect(salvaged()).toContain("late");
  });

  test("starts days later from the newest checkpoint, which lacks the rows deleted since", async () => {
    nowMs += 3 * DAY;
    write("live", 2, remove("b"), put("c"));
    await checkpointOf("live");
    nowMs += HOUR / 2;
    expect(await start("straggler")).toBe(2);
    expect(write("straggler", 2)).toEqual(["a", "c"]);
    expect(salvaged()).toContain("late");
  });

  test("begins empty if it may take no checkpoint, and other members have the data", async () => {
    await checkpointOf("live");
    expect(await start("straggler", { bootstrap: false })).toBe(2);
    expect(readdirSync(dirOf("straggler"))).toEqual(["node.json"]);
    expect(salvaged()).toContain("late");
  });

  test("starts from the checkpoint that opened the generation, however old, if no node has started it yet", async () => {
    nowMs += 30 * DAY;
    expect(await start("straggler")).toBe(2);
    expect(write("straggler", 2)).toEqual(["a", "b"]);
  });
});

describe("a node without data", () => {
  test("starts from a checkpoint of any age, though an empty agent has taken newer ones", async () => {
    write("live", 1, put("a"));
    await checkpointOf("live");
    nowMs += 30 * DAY;
    write("empty", 1, put("b"));
    await checkpointOf("empty");
    await start("lost");
    expect(write("lost", 1)).toEqual(["a", "b"]);
  });

  test("starts neither from the intact part of a damaged checkpoint, nor empty", async () => {
    write("live", 1, put("a"));
    const base = await checkpointOf("live");
    nowMs += 10_000;
    write("live", 1, put("b"));
    const delta = await deltaOf("live", base);
    await start("whole");
    expect(write("whole", 1)).toEqual(["a", "b"]);
    await damage(delta);
    await expect(start("part")).rejects.toMatchObject({ details: { damaged: [delta.id] } });
    await damage(base);
    await expect(start("none")).rejects.toMatchObject({ code: "checkpoint-damaged" });
    expect([existsSync(databaseOf("part")), existsSync(databaseOf("none"))]).toEqual([false, false]);
  });

  test("refuses to start if its region was restored from a checkpoint that is damaged by now", async () => {
    write("live", 1, put("a"));
    const base = await checkpointOf("live");
    await open(2, base);
    await damage(base);
    await expect(start("lost")).rejects.toMatchObject({ code: "checkpoint-damaged" });
  });

  /** A store with a checkpoint, whose first two reads fail. */
  async function failingStore(code: ErrorCode, read: "get" | "list" = "get", hint?: string): Promise<ObjectStore> {
    write("live", 1, put("a"));
    await checkpointOf("live");
    let failures = 2;
    return new Proxy<ObjectStore>(objects, {
      get: (target, name: keyof ObjectStore) => {
        if (name === read && failures-- > 0) throw new AppError(code, "no", hint === undefined ? {} : { hint });
        const found = target[name];
        return typeof found === "function" ? found.bind(target) : found;
      },
    });
  }

  test("waits while the store is out of reach", async () => {
    await start("lost", { store: await failingStore("object-store-unreachable") });
    expect(write("lost", 1)).toEqual(["a"]);
    expect(said.filter((message) => message.includes("waits for the store"))).toHaveLength(2);
  });

  test.each([
    ["object-store-access-denied", "Share it.", /^Share it\.$/],
    ["object-store-unreachable", "Start it.", /^Start it\. No seed has told/],
    ["object-store-unreachable", undefined, /^No seed has told/],
  ] as const)("keeps the store's own hint while it waits: %s, %s", async (code, hint, expected) => {
    const hints: string[] = [];
    await start("lost", { store: await failingStore(code, "get", hint), onWaiting: (wait) => hints.push(wait.hint) });
    expect(hints).toEqual([expect.stringMatching(expected), expect.stringMatching(expected)]);
  });

  test.each([{ bootstrap: true }, { bootstrap: false }])(
    "starts empty in its seeds' generation while the store is out of reach: $bootstrap",
    async ({ bootstrap }) => {
      const store = await failingStore("object-store-unreachable", "list");
      expect(await start("new", { store, bootstrap, generationAtSeeds: async () => 7 })).toBe(7);
      expect(existsSync(databaseOf("new"))).toBe(false);
    },
  );

  test("takes its seeds' generation from an emptied store or without one, but not from a store with checkpoints", async () => {
    const generationAtSeeds = async (): Promise<number> => 7;
    expect(await start("new", { generationAtSeeds })).toBe(7);
    const withoutStore = { objects: undefined, cluster: "iad", nodeDir: dirOf("new"), bootstrap: true };
    expect(await prepareDataDir({ ...withoutStore, generationAtSeeds, say: () => undefined })).toBe(7);
    write("live", 1, put("a"));
    await open(2, await checkpointOf("live"));
    expect(await start("new", { generationAtSeeds: async () => 1 })).toBe(2);
  });

  test.each<ErrorCode>(["sealing-key-wrong", "sealing-mismatch", "disk-full"])(
    "ends when a person must act: %s",
    async (code) => {
      await expect(start("lost", { store: await failingStore(code) })).rejects.toMatchObject({ code });
    },
  );
});

describe("with a damaged or emptied object store", () => {
  const record = "v1/iad/epochs/0000000002.json";
  beforeEach(rolledBack);

  test("a node of the current generation starts, whatever state its record is in", async () => {
    await objects.delete(record);
    await objects.putIfAbsent(record, new Uint8Array());
    expect(await start("live")).toBe(2);
    expect(write("live", 2)).toEqual(["a", "b"]);
    await expect(start("straggler")).rejects.toMatchObject({ code: "checkpoint-damaged" });
    expect(await start("straggler", { lookWithinMs: HOUR })).toBe(1);
  });

  test.each([{ bootstrap: true }, { bootstrap: false }])(
    "a node without data and a straggler begin the generation that was filled in again: $bootstrap",
    async ({ bootstrap }) => {
      await objects.delete(record);
      write("live", 2, put("c"));
      await checkpointOf("live");
      expect(await start("lost", { bootstrap })).toBe(2);
      expect(await start("straggler", { bootstrap })).toBe(2);
      const held = bootstrap ? ["a", "b", "c"] : [];
      expect([write("lost", 2), write("straggler", 2)]).toEqual([held, held]);
      saveRowsNow(dirOf("straggler"));
      const [quarantine] = beside("straggler");
      expect(readFileSync(join(dir, must(quarantine, "a quarantine"), "salvage.ndjson"), "utf8")).toContain("late");
    },
  );
});

test("a node that missed two rollbacks starts from the second", async () => {
  await rolledBack();
  write("live", 2, put("poison"));
  nowMs += HOUR;
  await open(3, undefined);
  expect(await start("straggler")).toBe(3);
  expect(await start("live")).toBe(3);
  expect([existsSync(databaseOf("straggler")), existsSync(databaseOf("live"))]).toEqual([false, false]);
});
