/** All object stores pass the same suite. Faults that only a file system has are tested separately. */
import { execFile } from "node:child_process";
import { mkdir, mkdtemp, readdir, rm, stat, utimes, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { examineStore } from "./doctor/examine-store.ts";
import { FileObjectStore } from "./file/file-object-store.ts";
import { MemoryObjectStore } from "./memory/memory-object-store.ts";
import type { ObjectStore } from "./object-store.ts";
import { openObjectStore } from "./open-object-store.ts";
import { OBJECT_STORE_CASES } from "./testing/object-store-suite.ts";

let scratch = "";
beforeAll(async () => void (scratch = await mkdtemp(join(tmpdir(), "patina-objects-"))));
afterAll(() => rm(scratch, { recursive: true }));

const stores = [
  { name: "file", open: async () => new FileObjectStore(await mkdtemp(join(scratch, "store-"))) },
  { name: "file, in a directory that does not exist yet", open: async () => new FileObjectStore(await absent()) },
  { name: "memory", open: async () => new MemoryObjectStore("timed", Date.now) },
];

async function absent(): Promise<string> {
  return join(await mkdtemp(join(scratch, "parent-")), "deep", "store");
}

for (const { name: kind, open } of stores) {
  describe(`an object store: ${kind}`, () => {
    for (const { name, run } of OBJECT_STORE_CASES) test(name, async () => run(await open()));
  });
}

describe("examining an object store", () => {
  const options = { wallMs: Date.now, nonce: "0123" };

  test("finds a good store usable, and leaves no object in it", async () => {
    const store = new FileObjectStore(await mkdtemp(join(scratch, "examined-")));
    const { level, probes } = await examineStore(store, options);
    expect(level).toBe("create-only");
    expect(probes.filter(({ verdict }) => verdict !== "good")).toEqual([]);
    expect(await store.list("")).toEqual([]);
  });

  test.each([
    { keys: ["iad/a", "iad/z", "stray"], clusters: ["iad"], says: /^good: no cluster but iad / },
    { keys: ["iad/a", "iad-2/a", "iad2/a"], clusters: [], says: /^advice: iad, iad-2, iad2 share.*roll them back/ },
    { keys: ["iad/a"], clusters: ["fra"], says: /^advice: fra, iad share/ },
    { keys: ["iad/a", "fra/moved/1.json"], clusters: [], says: /^advice: fra moved away/ },
  ])("says who shares a store with $keys", async ({ keys, clusters, says }) => {
    const store = new MemoryObjectStore("shared", Date.now);
    for (const key of keys) await store.putIfAbsent(`v1/${key}`, Buffer.from("{}"));
    const { level, probes } = await examineStore(store, { ...options, clusters });
    const sharing = probes.find(({ question }) => question === "sharing");
    expect([level, `${sharing?.verdict}: ${sharing?.found}`]).toEqual(["create-only", expect.stringMatching(says)]);
  });

  test("finds a store unusable that loses or changes objects, or lets two writers create one", async () => {
    const faults: readonly ((store: MemoryObjectStore) => Partial<ObjectStore>)[] = [
      () => ({ list: async () => [] }),
      () => ({ get: async () => Buffer.from("other") }),
      () => ({ putIfAbsent: async () => "created" }),
      () => ({ delete: async () => undefined }),
      () => ({ now: async () => Date.now() - 3_600_000 }),
    ];
    for (const fault of faults) {
      const store = new MemoryObjectStore("faulty", Date.now);
      expect((await examineStore(Object.assign(store, fault(store)), options)).level).toBe("unusable");
    }
  });
});

describe("objects as files", () => {
  test("a temporary file of a killed writer is not listed, and does not block the next writer", async () => {
    const root = await mkdtemp(join(scratch, "killed-"));
    await mkdir(join(root, ".tmp"));
    await writeFile(join(root, ".tmp", `${process.pid}-0`), "half an obj");
    const store = new FileObjectStore(root);
    expect(await store.putIfAbsent("a/b", Buffer.from("whole"))).toBe("created");
    expect(await store.list("")).toMatchObject([{ key: "a/b", bytes: 5 }]);
    expect(await readdir(join(root, ".tmp"))).toEqual([`${process.pid}-0`]);
  });

  test("a writer killed at a random moment leaves only complete objects", async () => {
    const root = await mkdtemp(join(scratch, "torture-"));
    const store = new FileObjectStore(root);
    for (const delayMs of [0, 3, 7, 12, 20]) {
      await killedWriter(root, delayMs);
      const found = await store.list("");
      expect(found.filter(({ bytes }) => bytes !== 2 ** 20)).toEqual([]);
    }
    expect((await store.list("")).length).toBeGreaterThan(0);
  });

  test("an error names the object, the store and the reason", async () => {
    const root = join(scratch, "not-a-directory");
    await writeFile(root, "");
    await expect(new FileObjectStore(root).putIfAbsent("a/b", Buffer.from("x"))).rejects.toMatchObject({
      code: "object-store",
      message: expect.stringMatching(/cannot write a\/b in file:.*not-a-directory/),
    });
  });
});

describe("an object store's URL", () => {
  test("opens a directory or a store in memory", async () => {
    expect(openObjectStore(`file://${scratch}/by-url`)).toBeInstanceOf(FileObjectStore);
    expect(openObjectStore("file:///var/lib/a%20b").url).toBe("file:///var/lib/a%20b");
    await openObjectStore("memory:shared").putIfAbsent("a", Buffer.from("x"));
    expect(await openObjectStore("memory:shared").head("a")).toMatchObject({ bytes: 1 });
    expect(await openObjectStore("memory:other").head("a")).toBeUndefined();
  });

  test.each(["/var/lib/checkpoints", "file://host/dir", "file:relative", "memory:", ""])(
    "that is not supported is refused, naming the supported ones: %s",
    (url) => {
      expect(() => openObjectStore(url)).toThrowError(
        expect.objectContaining({ code: "object-store", hint: expect.stringMatching(/file:\/\/\/.*memory:/) }),
      );
    },
  );
});

/** Writes objects of 1 MiB in a child process that is killed `delayMs` after its first one. */
async function killedWriter(root: string, delayMs: number): Promise<void> {
  const script = `
    const { FileObjectStore } = await import(${JSON.stringify(moduleUrl())});
    const store = new FileObjectStore(${JSON.stringify(root)});
    for (let i = 0; ; i++) {
      await Promise.all([1, 2].map((n) => store.putIfAbsent("o/" + process.pid + "-" + i + "-" + n, Buffer.alloc(2 ** 20, i))));
      if (i === 0) setTimeout(() => process.kill(process.pid, "SIGKILL"), ${delayMs});
    }`;
  const signal = await new Promise((done) => {
    execFile(process.execPath, ["--input-type=module", "-e", script], (error) => done(error?.signal ?? error?.message));
  });
  expect(signal).toBe("SIGKILL");
}

function moduleUrl(): string {
  return pathToFileURL(join(import.meta.dirname, "./file/file-object-store.ts")).href;
}

test("a file store deletes abandoned files in `.tmp` after a day, and keeps those being written", async () => {
  const root = await mkdtemp(join(scratch, "abandoned-"));
  await mkdir(join(root, ".tmp"));
  const [old, young] = [join(root, ".tmp", "1-0"), join(root, ".tmp", "2-0")];
  for (const path of [old, young]) await writeFile(path, "half");
  const twoDaysAgoS = (await stat(old)).mtimeMs / 1000 - 2 * 86_400;
  await utimes(old, twoDaysAgoS, twoDaysAgoS);
  await new FileObjectStore(root).putIfAbsent("a/b", Buffer.from("whole"));
  expect(await readdir(join(root, ".tmp"))).toEqual(["2-0"]);
});
