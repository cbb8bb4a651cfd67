/** Whole objects: they are read with a version tag, and a write may depend on that tag. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { must, type RowCondition, type RowWrite, type SqlValue, type Write, type WriteOutcome } from "@patina/base";
import { afterEach, describe, expect, test } from "vitest";
import { ReplicatedDatabase } from "../replicated-database.ts";

const WALL = 1_790_000_000_000;
const SCHEMA = `
  CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a TEXT DEFAULT 'd', n INTEGER);
  CREATE TABLE pairs (x INTEGER NOT NULL, y TEXT NOT NULL, v REAL, w REAL AS (v * 2), PRIMARY KEY (y, x));`;
const opened: { database: ReplicatedDatabase; dir: string }[] = [];

function node(): ReplicatedDatabase {
  const dir = mkdtempSync(join(tmpdir(), "patina-object-"));
  const id = opened.length + 1;
  const names = { node: id.toString(16).padStart(32, "0"), newDbId: () => id.toString(16).padStart(16, "a") };
  const path = join(dir, "state.db");
  const database = new ReplicatedDatabase({
    path,
    cluster: { name: "iad", generation: 1 },
    ...names,
    schemaSql: SCHEMA,
  });
  opened.push({ database, dir });
  return database;
}

afterEach(() => {
  for (const { database, dir } of opened.splice(0)) {
    database.close();
    rmSync(dir, { recursive: true });
  }
});

function write(database: ReplicatedDatabase, ...rows: Partial<RowWrite>[]): WriteOutcome {
  const full = rows.map((row): RowWrite => ({ table: "t", values: {}, ...row }));
  return must(database.commit([{ kind: "rows", rows: full }], WALL)[0], "an outcome");
}

const put = (database: ReplicatedDatabase, id: string, n: bigint, condition?: RowCondition): WriteOutcome =>
  write(database, { values: { id, n }, ...(condition && { condition }) });
const drop = (database: ReplicatedDatabase, id: string, condition: RowCondition): WriteOutcome =>
  write(database, { values: { id }, deleted: true, condition });
const tagOf = (outcome: WriteOutcome): string => must(outcome.ok ? outcome.tag : undefined, "a tag");
const codeOf = (outcome: WriteOutcome): string => (outcome.ok ? "ok" : outcome.error.code);
const at = (...tags: string[]): RowCondition => ({ kind: "at", tags });
const valueOf = (database: ReplicatedDatabase, id: string): SqlValue | undefined =>
  database.readObject("t", { id })?.values["n"];

describe("a version tag", () => {
  test("changes with every change of the object, and only then", () => {
    const database = node();
    const first = tagOf(put(database, "a", 1n));
    expect(tagOf(put(database, "a", 1n))).toBe(first);
    put(database, "b", 1n);
    expect(database.readObject("t", { id: "a" })?.tag).toBe(first);
    const second = tagOf(put(database, "a", 2n));
    expect(second).not.toBe(first);
    expect(tagOf(put(database, "a", 1n))).not.toBe(first);
  });

  test("is the same on every node with the same state", () => {
    const [here, there] = [node(), node()];
    const outcome = put(here, "a", 1n);
    there.apply([must(outcome.ok ? outcome.change : undefined, "a change")]);
    expect(there.readObject("t", { id: "a" })?.tag).toBe(tagOf(outcome));
    const back = put(there, "a", 2n, at(tagOf(outcome)));
    expect(codeOf(back)).toBe("ok");
    expect(tagOf(back).startsWith(there.origin)).toBe(true);
  });

  test("is not returned for a deleted object, nor for several objects", () => {
    const database = node();
    const both = write(database, { values: { id: "a" } }, { values: { id: "b" } });
    expect(both).not.toHaveProperty("tag");
    expect(drop(database, "a", { kind: "exists" })).not.toHaveProperty("tag");
  });
});

describe("a condition", () => {
  test("on a tag holds only for that version, also for a delete", () => {
    const database = node();
    const old = tagOf(put(database, "a", 1n));
    const now = tagOf(put(database, "a", 2n, at(old)));
    const refused = put(database, "a", 3n, at(old));
    expect(refused).toMatchObject({ ok: false, error: { code: "version-mismatch", details: { tag: now } } });
    expect(codeOf(drop(database, "a", at(old)))).toBe("version-mismatch");
    expect(valueOf(database, "a")).toBe(2n);
    expect(codeOf(put(database, "a", 3n, at("x:1", now)))).toBe("ok");
    expect(codeOf(drop(database, "a", at(must(database.readObject("t", { id: "a" })?.tag, "a tag"))))).toBe("ok");
    expect(codeOf(put(database, "a", 4n, at(now)))).toBe("version-mismatch");
  });

  test("on existence looks at the row as it is now", () => {
    const database = node();
    expect(codeOf(put(database, "a", 1n, { kind: "exists" }))).toBe("version-mismatch");
    expect(codeOf(put(database, "a", 1n, { kind: "absent" }))).toBe("ok");
    expect(codeOf(put(database, "a", 1n, { kind: "absent" }))).toBe("version-mismatch");
    expect(codeOf(drop(database, "a", { kind: "exists" }))).toBe("ok");
    expect(codeOf(put(database, "a", 2n, { kind: "absent" }))).toBe("ok");
  });

  test("is checked for each of several writes of one object, after the one before it", () => {
    const database = node();
    const tag = tagOf(put(database, "a", 0n));
    const [absent, exists] = [{ kind: "absent" }, { kind: "exists" }] as const;
    const several = (id: string, ...writes: [n: bigint | "delete", condition?: RowCondition][]): string => {
      const rows = writes.map(([n, condition]): Partial<RowWrite> => {
        const what = n === "delete" ? { values: { id }, deleted: true } : { values: { id, n } };
        return { ...what, ...(condition && { condition }) };
      });
      return codeOf(write(database, ...rows));
    };
    const mismatch = "version-mismatch";
    expect(several("a", [1n, at("x:1")], [2n])).toBe(mismatch); // The later write counts, and the earlier one fails.
    expect(several("a", [1n, absent], [2n, exists])).toBe(mismatch);
    expect(several("a", [1n, at(tag)], [2n, at(tag)])).toBe(mismatch); // The first write has changed the version.
    expect(several("a", ["delete", exists], [1n, exists])).toBe(mismatch);
    expect(several("b", [1n, absent], [2n, absent])).toBe(mismatch);
    expect([valueOf(database, "a"), valueOf(database, "b")]).toEqual([0n, undefined]);
    expect(several("a", [1n, at(tag)], [2n], [3n, exists])).toBe("ok");
    expect(several("b", [1n, absent], [2n, exists])).toBe("ok");
    expect([valueOf(database, "a"), valueOf(database, "b")]).toEqual([3n, 2n]);
    expect(several("a", ["delete", exists], [4n, absent])).toBe("ok");
    expect(valueOf(database, "a")).toBe(4n);
  });

  test("is checked even for a write that loses to another of the same object by an older stamp", () => {
    const database = node();
    const stamped = (hlc: bigint, n: bigint, condition?: RowCondition): Partial<RowWrite> => {
      return { values: { id: "a", n }, stamp: { epoch: 1, hlc }, ...(condition && { condition }) };
    };
    expect(codeOf(write(database, stamped(9n, 1n), stamped(5n, 2n, { kind: "absent" })))).toBe("version-mismatch");
    expect(codeOf(write(database, stamped(9n, 1n), stamped(5n, 2n, { kind: "exists" })))).toBe("ok");
    expect(valueOf(database, "a")).toBe(1n);
  });

  test("sees earlier writes of the same commit", () => {
    const database = node();
    const tag = tagOf(put(database, "a", 0n));
    const row = (n: bigint): Write => ({
      kind: "rows",
      rows: [{ table: "t", values: { id: "a", n }, condition: at(tag) }],
    });
    const sql: Write = { kind: "statements", statements: [{ sql: "UPDATE t SET n = 9", params: [] }] };
    expect(database.commit([row(1n), row(2n), row(3n)], WALL).map(codeOf)).toEqual([
      "ok",
      "version-mismatch",
      "version-mismatch",
    ]);
    expect(valueOf(database, "a")).toBe(1n);
    const next = tagOf(put(database, "b", 0n));
    const b: Write = { kind: "rows", rows: [{ table: "t", values: { id: "b", n: 1n }, condition: at(next) }] };
    expect(database.commit([sql, b], WALL).map(codeOf)).toEqual(["ok", "version-mismatch"]);
    expect(valueOf(database, "b")).toBe(9n);
  });

  test("that fails for one object undoes the other writes of its transaction and creates no version", () => {
    const database = node();
    put(database, "a", 1n);
    const before = database.holdings().get(database.origin)?.head;
    const condition: RowCondition = { kind: "absent" };
    const both = write(database, { values: { id: "b" }, condition }, { values: { id: "a" }, condition });
    expect(codeOf(both)).toBe("version-mismatch");
    expect(database.readObject("t", { id: "b" })).toBeUndefined();
    expect(database.holdings().get(database.origin)?.head).toBe(before);
  });
});

describe("reading an object", () => {
  test("of an unknown table lists the user's tables", () => {
    const read = (): unknown => node().readObject("nix", { id: "a" });
    expect(read).toThrow(
      expect.objectContaining({ hint: expect.stringMatching(/^The tables are [a-z]+(, [a-z]+)*\./) }) as Error,
    );
  });

  test("finds it by any spelling of its key that the columns accept, and returns all writable columns", () => {
    const database = node();
    write(database, { table: "pairs", values: { x: 5n, y: "k", v: 1.5 } });
    expect(database.readObject("pairs", { y: "k", x: "5" })?.values).toEqual({ x: 5n, y: "k", v: 1.5 });
    expect(database.readObject("pairs", { y: "k", x: "6" })).toBeUndefined();
  });

  test.each([
    ["no such table", "nix", { id: "a" }, "table-unknown"],
    ["part of the key", "pairs", { x: "5" }, "bad-request"],
    ["a column beside the key", "t", { id: "a", n: "1" }, "bad-request"],
    ["a name that every object has", "t", { constructor: "a" }, "bad-request"],
  ])("with %s is refused", (_what, table, key, code) => {
    const read = (): unknown => node().readObject(table, key);
    expect(read).toThrow(expect.objectContaining({ code }) as Error);
  });
});
