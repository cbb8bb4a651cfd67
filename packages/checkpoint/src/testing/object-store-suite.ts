/** The tests that every object store must pass. Each case gets an empty store and throws if it fails. */
import { deepEqual, equal, ok, rejects } from "node:assert/strict";
import type { ListRange, ObjectStore } from "../object-store.ts";

export interface ObjectStoreCase {
  readonly name: string;
  readonly run: (store: ObjectStore) => Promise<void>;
}

const bytes = (text: string): Uint8Array => Buffer.from(text, "utf8");
const text = (found: Uint8Array | undefined): string | undefined =>
  found === undefined ? undefined : Buffer.from(found).toString("utf8");

export const OBJECT_STORE_CASES: readonly ObjectStoreCase[] = [
  {
    name: "a stored object is read back unchanged, even an empty one",
    run: async (store) => {
      equal(await store.putIfAbsent("v1/iad/m/a.json", bytes("hello")), "created");
      equal(await store.putIfAbsent("v1/iad/m/empty", bytes("")), "created");
      equal(text(await store.get("v1/iad/m/a.json")), "hello");
      equal((await store.head("v1/iad/m/a.json"))?.bytes, 5);
      equal(text(await store.get("v1/iad/m/empty")), "");
      equal((await store.head("v1/iad/m/empty"))?.bytes, 0);
    },
  },
  {
    name: "keys without an object are absent, and so are folders",
    run: async (store) => {
      await store.putIfAbsent("v1/iad/m/a", bytes("a"));
      for (const key of ["v1/iad/m/b", "v1/iad/m", "v1/iad/m/a/b"]) {
        equal(await store.get(key), undefined);
        equal(await store.head(key), undefined);
      }
    },
  },
  {
    name: "a second put does not change the object",
    run: async (store) => {
      await store.putIfAbsent("a/b", bytes("first"));
      equal(await store.putIfAbsent("a/b", bytes("second, and longer")), "exists");
      equal(text(await store.get("a/b")), "first");
    },
  },
  {
    name: "exactly one of 20 concurrent puts creates the object, with its own bytes",
    run: async (store) => {
      const writers = Array.from({ length: 20 }, (_, i) => `writer ${i} `.repeat(10_000));
      const answers = await Promise.all(writers.map((content) => store.putIfAbsent("race/one", bytes(content))));
      const winners = writers.filter((_, i) => answers[i] === "created");
      equal(winners.length, 1);
      equal(text(await store.get("race/one")), winners[0]);
    },
  },
  {
    name: "a list has all objects under a prefix with their sizes, sorted by key",
    run: async (store) => {
      for (const key of ["b/2", "b/10", "b/1/x", "bb/1", "a", "b.json"]) await store.putIfAbsent(key, bytes(key));
      const keys = async (prefix: string): Promise<string[]> => (await store.list(prefix)).map(({ key }) => key);
      deepEqual(await keys(""), ["a", "b.json", "b/1/x", "b/10", "b/2", "bb/1"]);
      deepEqual(await keys("b/"), ["b/1/x", "b/10", "b/2"]);
      deepEqual(await keys("b/1"), ["b/1/x", "b/10"]);
      deepEqual(await keys("none/"), []);
      const [listed, ...others] = await store.list("bb/");
      deepEqual([listed?.key, listed?.bytes, others], ["bb/1", 4, []]);
    },
  },
  {
    name: "a list can begin after a text, and end after a number of objects",
    run: async (store) => {
      for (const key of ["b/1", "b/2", "b/3", "b/4", "c"]) await store.putIfAbsent(key, bytes(key));
      const keys = async (range: ListRange): Promise<string[]> => (await store.list("b/", range)).map(({ key }) => key);
      deepEqual(await keys({ after: "b/2" }), ["b/3", "b/4"]);
      deepEqual(await keys({ after: "b/15", most: 2 }), ["b/2", "b/3"]);
      deepEqual(await keys({ most: 1 }), ["b/1"]);
      deepEqual(await keys({ after: "b/4" }), []);
    },
  },
  {
    name: "a deleted object is absent, can be created again, and can be deleted twice",
    run: async (store) => {
      await store.putIfAbsent("a/b", bytes("first"));
      await store.delete("a/b");
      await store.delete("a/b");
      equal(await store.get("a/b"), undefined);
      deepEqual(await store.list(""), []);
      equal(await store.putIfAbsent("a/b", bytes("second")), "created");
    },
  },
  {
    name: "changing a buffer after a call does not change the object",
    run: async (store) => {
      const mine = bytes("hello");
      await store.putIfAbsent("a", mine);
      mine.fill(0);
      const got = await store.get("a");
      ok(got !== undefined);
      got.fill(0);
      equal(text(await store.get("a")), "hello");
    },
  },
  {
    name: "an object has the store's own time, which never goes back and is the same in list and head",
    run: async (store) => {
      const before = await store.now();
      await store.putIfAbsent("a", bytes("x"));
      const after = await store.now();
      const found = await store.head("a");
      ok(found !== undefined && Number.isInteger(found.modifiedAtMs));
      // Compared in whole seconds, because a store may have no finer clock, and file systems use the time of the last tick.
      const toSecond = (ms: number): number => Math.floor(ms / 1000);
      ok(toSecond(before) <= toSecond(found.modifiedAtMs + 20), `${before} is after ${found.modifiedAtMs}`);
      ok(toSecond(found.modifiedAtMs) <= toSecond(after), `${found.modifiedAtMs} is after ${after}`);
      deepEqual(await store.list(""), [{ key: "a", ...found }]);
    },
  },
  {
    name: "equal content has the same name of 64 hex digits, and different content another",
    run: async (store) => {
      const names = ["a", "b"].map((digit) => store.contentName(digit.repeat(64)));
      ok(names.every((name) => /^[0-9a-f]{64}$/.test(name)));
      equal(new Set(names).size, 2);
      equal(store.contentName("a".repeat(64)), names[0]);
    },
  },
  {
    name: "keys that could mean another path are refused",
    run: async (store) => {
      for (const key of [
        "",
        "/a",
        "a/",
        "a//b",
        "../a",
        "a/../b",
        ".tmp/a",
        "a b",
        "a\\b",
        "-a",
        "é",
        "x".repeat(513),
      ]) {
        await rejects(store.putIfAbsent(key, bytes("x")), { code: "object-store" });
        await rejects(store.get(key), { code: "object-store" });
        await rejects(store.delete(key), { code: "object-store" });
      }
      deepEqual(await store.list(""), []);
    },
  },
];
