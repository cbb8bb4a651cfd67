/** Schemas that remove or redefine tables and columns, across several stores. */
import { type Change, must } from "@patina/base";
import { afterAll, afterEach, describe, expect, test } from "vitest";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { ScratchNodes } from "../testing/scratch-database.ts";

const BASE = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a TEXT NOT NULL DEFAULT '');";
const WIDER =
  "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, a TEXT NOT NULL DEFAULT '', zone TEXT DEFAULT 'z', n INTEGER);";
const nodes = new ScratchNodes("schema");
const node = (schemaSql = BASE): ReplicatedDatabase => nodes.open(schemaSql);
const reopened = (database: ReplicatedDatabase, schemaSql?: string): ReplicatedDatabase =>
  nodes.reopened(database, schemaSql);

afterEach(() => nodes.end());
afterAll(() => nodes.remove());
import { nextWallMs, sql, put, apply, pull, all, codeOf } from "../testing/schema-steps.ts";

describe("a destructive schema", () => {
  test("hides what it names, keeps the data, and shows it again when the name returns", () => {
    const [a, b] = [node(WIDER), node(WIDER)];
    b.apply([sql(a, "INSERT INTO t VALUES ('1', 'x', 'ams', 7), ('2', 'y', 'z', 8)")]);
    const digest = a.tableDigests()["t"];
    const hiding = apply(a, BASE, ["t.zone", "t.n"]);
    expect(all(a)).toEqual([
      ["1", "x"],
      ["2", "y"],
    ]);
    expect(a.tableDigests()["t"]).toBe(digest);
    expect(codeOf(() => sql(a, "UPDATE t SET n = 1"))).toBe("sql-error");
    const change = sql(a, "UPDATE t SET a = 'new' WHERE id = '1'");
    const object = put(a, { id: "2", a: "y2" });
    for (const it of [hiding, change, object]) b.apply([it]);
    const back = apply(b, WIDER);
    a.apply([back]);
    for (const database of [a, b])
      expect(all(database)).toEqual([
        ["1", "new", "ams", 7n],
        ["2", "y2", "z", 8n],
      ]);
    expect(a.digest()).toBe(b.digest());
  });

  test("erases dropped data everywhere, also in changes that arrive later, and frees the name", () => {
    const schema = `${WIDER} CREATE TABLE u (id TEXT NOT NULL PRIMARY KEY);`;
    const [a, b] = [node(schema), node(schema)];
    const old = [
      sql(a, "INSERT INTO t VALUES ('1', 'x', 'ams', 7), ('2', 'y', 'z', 8), ('3', 'w', 'z', NULL)"),
      sql(a, "INSERT INTO u VALUES ('1'), ('2')"),
    ];
    const hiding = apply(a, BASE, ["t.zone", "t.n", "u"]);
    expect(codeOf(() => a.schemas.buildDropWrite(["t.a"]))).toBe("bad-request");
    const [outcome] = a.commit(
      [{ kind: "rows", rows: [a.schemas.buildDropWrite(["t.zone", "t.n", "u"])] }],
      nextWallMs(),
    );
    const dropping = must(outcome?.ok === true ? outcome.change : undefined, "a change");
    expect(a.comparableDigest()).toBeUndefined();
    while (a.maintain(2));
    for (const change of [hiding, dropping, ...old]) b.apply([change]); // The oldest writes arrive last.
    while (b.maintain(2));
    expect(a.comparableDigest()).toBe(b.comparableDigest());
    expect([a.comparableDigest() !== undefined, all(b), Object.keys(b.tableDigests()).includes("u")]).toEqual([
      true,
      [
        ["1", "x"],
        ["2", "y"],
        ["3", "w"],
      ],
      false,
    ]);
    const back = apply(b, `${BASE.slice(0, -2)}, n TEXT); CREATE TABLE u (k INTEGER NOT NULL PRIMARY KEY);`);
    a.apply([back]);
    a.apply([sql(b, "UPDATE t SET n = 'seven' WHERE id = '1'")]);
    a.apply([sql(b, "INSERT INTO u VALUES (5)")]);
    expect([all(a), all(a, "u")]).toEqual([
      [
        ["1", "x", "seven"],
        ["2", "y", null],
        ["3", "w", null],
      ],
      [[5n]],
    ]);
    expect(reopened(a).comparableDigest()).toBe(b.comparableDigest());
  });

  test("erases rows of a table that a member never had, whatever arrives first", () => {
    const [OTHER, gone] = [
      "CREATE TABLE o (id TEXT NOT NULL PRIMARY KEY);",
      "CREATE TABLE u (id TEXT NOT NULL PRIMARY KEY);",
    ];
    const a = node(`${WIDER} ${OTHER} ${gone}`);
    const drop = (...names: string[]): Change => {
      const [outcome] = a.commit([{ kind: "rows", rows: [a.schemas.buildDropWrite(names)] }], nextWallMs());
      return must(outcome?.ok === true ? outcome.change : undefined, "a change");
    };
    const rows = [
      sql(a, "INSERT INTO t VALUES ('1', 'x', 'ams', 7), ('2', 'y', 'z', 8), ('3', 'w', 'z', NULL)"),
      sql(a, "INSERT INTO u VALUES ('1'), ('2'), ('3'), ('4'), ('5')"),
      sql(a, "DELETE FROM u WHERE id = '5'"),
    ];
    const versions = [
      apply(a, `${BASE} ${OTHER}`, ["t.zone", "t.n", "u"]),
      drop("t.zone", "t.n", "u"),
      apply(a, OTHER, ["t"]), // New members have no table t from now on, and keep its rows for members that have it.
    ];
    while (a.maintain(2));
    for (const order of [
      [...rows, ...versions],
      [...versions, ...rows],
      [...rows, ...versions.toReversed()],
    ]) {
      const late = node(OTHER);
      late.apply(order);
      while (late.maintain(2));
      expect(late.comparableDigest()).toBe(a.comparableDigest());
      expect(Object.keys(late.tableDigests())).toEqual(["_patina_schemas", "t"]);
      const again = reopened(late);
      expect(again.comparableDigest()).toBe(a.comparableDigest());
      apply(again, `${OTHER} ${BASE}`);
      expect(all(again)).toEqual([
        ["1", "x"],
        ["2", "y"],
        ["3", "w"],
      ]);
    }
  });

  test("erases dropped columns of rows that arrive at a member without the table after it has erased the rest", () => {
    const other = "CREATE TABLE o (id TEXT NOT NULL PRIMARY KEY);";
    const [a, late] = [node(`${WIDER} ${other}`), node(other)];
    const row = sql(a, "INSERT INTO t VALUES ('1', 'x', 'ams', 7)");
    const hiding = apply(a, `${BASE} ${other}`, ["t.zone", "t.n"]);
    const [dropped] = a.commit([{ kind: "rows", rows: [a.schemas.buildDropWrite(["t.zone", "t.n"])] }], nextWallMs());
    const dropping = must(dropped?.ok === true ? dropped.change : undefined, "a change");
    late.apply([hiding, dropping, apply(a, other, ["t"])]);
    while (late.maintain(2));
    late.apply([row]);
    while (a.maintain(2));
    expect(late.comparableDigest()).toBe(a.comparableDigest());
  });

  test("a dropped name that is used again shows no old data, at any member and in any order", () => {
    const schema = `${WIDER} CREATE TABLE u (id TEXT NOT NULL PRIMARY KEY, n INTEGER);`;
    const [a, ...others] = Array.from({ length: 5 }, () => node(schema));
    if (a === undefined) throw new Error("no node");
    const old = [
      sql(
        a,
        "INSERT INTO t VALUES ('1', 'x', 'ams', 7), ('2', 'y', 'z', 8), ('3', 'w', 'z', NULL), ('4', 'v', 'z', 9)",
      ),
      sql(a, "INSERT INTO u VALUES ('1', 1), ('2', 2), ('3', 3)"),
      sql(a, "DELETE FROM u WHERE id = '3'"),
    ];
    const hiding = apply(a, BASE, ["t.zone", "t.n", "u"]);
    const [outcome] = a.commit(
      [{ kind: "rows", rows: [a.schemas.buildDropWrite(["t.zone", "t.n", "u"])] }],
      nextWallMs(),
    );
    const dropping = must(outcome?.ok === true ? outcome.change : undefined, "a change");
    while (a.maintain(2));
    const back = [
      apply(a, schema),
      sql(a, "INSERT INTO u VALUES ('2', 20), ('9', 90)"),
      sql(a, "UPDATE t SET n = 70 WHERE id = '1'"),
    ];
    while (a.maintain(2));
    expect([all(a, "u"), all(a)]).toEqual([
      [
        ["2", 20n],
        ["9", 90n],
      ],
      [
        ["1", "x", "z", 70n],
        ["2", "y", "z", null],
        ["3", "w", "z", null],
        ["4", "v", "z", null],
      ],
    ]);
    const orders = [
      [...old, hiding, dropping, ...back], // All at once, so the dropped data was never swept.
      [...old, hiding, ...back, dropping],
      [...old, ...back.toReversed(), dropping, hiding],
      [hiding, dropping, ...back, ...old],
    ];
    for (const [i, order] of orders.entries()) {
      const database = must(others[i], "a store");
      for (const change of order) database.apply([change]);
      while (database.maintain(2));
      const again = (others[i] = reopened(database));
      expect([i, all(again, "u"), all(again)]).toEqual([i, all(a, "u"), all(a)]);
      expect([i, again.comparableDigest(), again.quarantinedCount()]).toEqual([i, a.comparableDigest(), 0]);
    }
    a.apply([sql(must(others[2], "a store"), "INSERT INTO u VALUES ('1', 10)")]);
    expect(all(a, "u")).toEqual([
      ["1", 10n],
      ["2", 20n],
      ["9", 90n],
    ]);
  });

  test("a name that is used again loses nothing at a member that received only the drop", () => {
    const schema = `${WIDER} CREATE TABLE u (id TEXT NOT NULL PRIMARY KEY);`;
    const [a, b, swept, late] = [node(schema), node(schema), node(schema), node(schema)];
    const row = sql(a, "INSERT INTO u VALUES ('1'), ('2')");
    const hiding = apply(a, BASE, ["t.n", "t.zone", "u"]);
    const [outcome] = a.commit([{ kind: "rows", rows: [a.schemas.buildDropWrite(["t.n", "u"])] }], nextWallMs());
    const before = [row, hiding, must(outcome?.ok === true ? outcome.change : undefined, "a change")];
    for (const database of [b, swept, late]) database.apply(before);
    while (swept.maintain(2));
    const back = apply(a, `${BASE.slice(0, -2)}, n TEXT); CREATE TABLE u (id TEXT NOT NULL PRIMARY KEY, v TEXT);`);
    b.apply([back]);
    const written = [sql(b, "INSERT INTO t VALUES ('1', 'x', 'new')"), sql(b, "INSERT INTO u VALUES ('1', 'new')")];
    a.apply(written);
    for (const database of [swept, late]) {
      database.apply(written);
      while (database.maintain(2));
      database.apply([back]);
    }
    for (const database of [a, b, swept, late]) {
      while (database.maintain(2));
      expect([all(database), all(database, "u")]).toEqual([[["1", "x", "new"]], [["1", "new"]]]);
      expect(database.comparableDigest()).toBe(a.comparableDigest());
    }
  });

  test("users cannot see a hidden table, but new members still receive its rows", () => {
    const schema = `${BASE} CREATE TABLE u (id TEXT NOT NULL PRIMARY KEY);`;
    const [a, late] = [node(schema), node(schema)];
    sql(a, "INSERT INTO u VALUES ('1')");
    apply(a, BASE, ["u"]);
    expect(codeOf(() => sql(a, "INSERT INTO u VALUES ('2')"))).toBe("sql-error");
    pull(late, a);
    expect([late.digest(), late.schemas.current().sql]).toEqual([a.digest(), BASE]);
    apply(late, schema);
    expect(all(late, "u")).toEqual([["1"]]);
  });
});
