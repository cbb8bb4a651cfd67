/** Text that is not valid Unicode is never stored, because the rows of other members would have different bytes. */
import { AppError, type Change, must, type SqlValue, type Write, type WriteOutcome } from "@patina/base";
import { afterAll, afterEach, describe, expect, test } from "vitest";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { ScratchNodes } from "../testing/scratch-database.ts";

const WALL = 1_790_000_000_000;
const T = `CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a TEXT, n INTEGER, b BLOB, o TEXT);`;
const LONE = "x\ud800y";
const nodes = new ScratchNodes("unicode");
const node = (schema = T): ReplicatedDatabase => nodes.open(schema);

afterEach(() => nodes.end());
afterAll(() => nodes.remove());

const commit = (database: ReplicatedDatabase, ...writes: Write[]): WriteOutcome[] => database.commit(writes, WALL);
const sql = (text: string, ...params: SqlValue[]): Write => {
  return { kind: "statements", statements: [{ sql: text, params }] };
};
const put = (values: Record<string, SqlValue>): Write => ({ kind: "rows", rows: [{ table: "t", values }] });
const codes = (outcomes: readonly WriteOutcome[]): string[] => outcomes.map((it) => (it.ok ? "ok" : it.error.code));
const changesOf = (outcomes: readonly WriteOutcome[]): Change[] => {
  return outcomes.flatMap((it) => (it.ok && it.change !== undefined ? [it.change] : []));
};

describe("text that is not valid Unicode", () => {
  test.each<[string, Write]>([
    ["in an object", put({ id: "k", a: LONE })],
    ["in a column of numbers", put({ id: "k", n: "\udc00" })],
    ["in a column of any bytes", put({ id: "k", b: LONE })],
    ["in a key", put({ id: LONE })],
    ["in a parameter", sql("UPDATE t SET a = ?", LONE)],
    ["in a named parameter", { kind: "statements", statements: [{ sql: "UPDATE t SET a = $a", params: { a: LONE } }] }],
    ["in a literal", sql(`UPDATE t SET a = '${LONE}'`)],
    ["made of bytes", sql("UPDATE t SET a = CAST(x'41ff42' AS TEXT)")],
    ["made of a surrogate's bytes", sql("INSERT INTO t (id, a) VALUES ('new', CAST(x'eda080' AS TEXT))")],
    ["made of half a character", sql("UPDATE t SET a = CAST(substr(CAST('é' AS BLOB), 1, 1) AS TEXT)")],
    [
      "made of a number",
      sql("INSERT INTO t (id, b) VALUES ('k', char(0xd800)) ON CONFLICT DO UPDATE SET b = excluded.b"),
    ],
  ])("%s is refused, while other writes of its group are kept", (_, write) => {
    const database = node();
    commit(database, put({ id: "k", a: "before" }));
    const digest = database.digest();
    expect(codes(commit(database, write))).toEqual(["bad-request"]);
    expect([database.digest(), database.read("SELECT id, a FROM t")]).toEqual([digest, [["k", "before"]]]);
    expect(codes(commit(database, put({ id: "x" }), write, put({ id: "y" })))).toEqual(["ok", "bad-request", "ok"]);
    expect(database.read("SELECT id FROM t ORDER BY id")).toEqual([["k"], ["x"], ["y"]]);
  });

  test("is reported with its column", () => {
    const database = node();
    commit(database, put({ id: "k" }));
    for (const write of [put({ id: "k", a: LONE }), sql("UPDATE t SET a = CAST(x'ff' AS TEXT)")]) {
      const outcome = must(commit(database, write)[0], "an outcome");
      const error = outcome.ok ? undefined : outcome.error;
      expect(error).toBeInstanceOf(AppError);
      expect([error?.message, error?.details]).toEqual(["t.a is not valid Unicode", { field: "a" }]);
    }
  });

  test("does not include U+FFFD, astral characters and NUL, which are the same everywhere", () => {
    const [a, b] = [node(), node()];
    const changes = changesOf([
      ...commit(a, put({ id: "k1", a: "a\ufffdb" }), put({ id: "k2", a: "\u{1f600}" }), put({ id: "k3", a: "a\0b" })),
      ...commit(a, sql("UPDATE t SET o = 'c\ufffd' || char(0xfffd)"), sql("UPDATE t SET b = ?", "\ufffd")),
    ]);
    b.apply(changes);
    const rows = "SELECT id, hex(a), hex(b), hex(o) FROM t ORDER BY id";
    expect(b.read(rows)).toEqual(a.read(rows));
    expect(a.read(rows)[0]).toEqual(["k1", "61EFBFBD62", "EFBFBD", "63EFBFBDEFBFBD"]);
    expect(b.digest()).toBe(a.digest());
  });

  test("cannot be the new owner of a row", () => {
    const database = node("-- @owner o\nCREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, o TEXT);");
    const self = database.owners.self.worker;
    expect(codes(commit(database, put({ id: "k", o: self })))).toEqual(["ok"]);
    expect(codes(commit(database, { kind: "handoffs", handoffs: [{ table: "t", key: ["k"], to: LONE }] }))).toEqual([
      "bad-request",
    ]);
    expect(database.read("SELECT o FROM t")).toEqual([[self]]);
  });
});
