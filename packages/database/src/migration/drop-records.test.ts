/** Records of drops, together with files and members of the first release, which wrote no records. */
import { type Change, must, type SqlValue, type Write } from "@patina/base";
import { Database } from "@patina/sqlite";
import { afterAll, afterEach, expect, test } from "vitest";
import { tableOf } from "../tables/layout.ts";
import { decodeBody, encodeBody } from "../rows/body-codec.ts";
import { decodeKey } from "../rows/row-codec.ts";
import { decodeState, encodeState } from "../rows/state-codec.ts";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { openTestDatabase, ScratchNodes } from "../testing/scratch-database.ts";
import { SCHEMAS_TABLE } from "../tables/schema-history.ts";

const BASE = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY);";
const NARROWER = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, m TEXT);";
const WIDER = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, m TEXT, n TEXT);";
const BYTES_MAX = 1 << 20;
const nodes = new ScratchNodes("records");
let tick = 0;

afterEach(() => nodes.end());
afterAll(() => nodes.remove());

function commit(database: ReplicatedDatabase, write: Write): Change {
  const [outcome] = database.commit([write], 1_790_000_000_000 + ++tick);
  if (outcome?.ok !== true) throw must(outcome, "an outcome").error;
  return must(outcome.change, "a change");
}

const sql = (database: ReplicatedDatabase, text: string): Change => {
  return commit(database, { kind: "statements", statements: [{ sql: text, params: [] }] });
};
const apply = (database: ReplicatedDatabase, schema: string, ignored: string[] = []): Change => {
  return commit(database, { kind: "rows", rows: [must(database.schemas.plan(schema, ignored).write, "a write")] });
};
const drop = (database: ReplicatedDatabase, ...names: string[]): Change => {
  return commit(database, { kind: "rows", rows: [database.schemas.buildDropWrite(names)] });
};
const all = (database: ReplicatedDatabase): SqlValue[][] => database.read("SELECT * FROM t ORDER BY id");

/** A schema version as the first release wrote it: without records, and with each dropped name once. */
function offRecord({ origin, version, hlc, body }: Change): Change {
  const table = tableOf(SCHEMAS_TABLE);
  const rows = decodeBody(body, hlc, 100).flatMap((row) => {
    const [key] = decodeKey(row.key, BYTES_MAX);
    if (typeof key === "bigint" && key < 0n) return [];
    const { values } = decodeState(table, must(row.state, "a state"), BYTES_MAX);
    const once = table.values.map(({ name }, i) => {
      return name === "dropped" ? [...new Set(String(values[i]).split(","))].join(",") : (values[i] ?? null);
    });
    return [{ ...row, state: encodeState(table, once) }];
  });
  return { origin, version, hlc, body: encodeBody(rows, hlc) };
}

test("erases both names when two members drop one each at the same time", () => {
  const [a, b, late] = [nodes.open(WIDER), nodes.open(WIDER), nodes.open(BASE)];
  const before = [sql(a, "INSERT INTO t VALUES ('1', 'm1', 'n1')"), apply(a, BASE, ["t.m", "t.n"])];
  b.apply(before);
  const [first, second] = [drop(a, "t.m"), drop(b, "t.n")];
  a.apply([second]);
  b.apply([first]);
  late.apply([...before, second, first]);
  for (const database of [a, b, late]) while (database.maintain(9));
  for (const database of [b, late]) expect(database.comparableDigest()).toBe(a.comparableDigest());
  late.apply([apply(a, WIDER)]);
  for (const database of [a, late]) expect(all(database)).toEqual([["1", null, null]]);
});

test("a column that returned after its drop keeps later values, also when it is hidden and returns again", () => {
  const [a, b] = [nodes.open(WIDER), nodes.open(WIDER)];
  const changes = [apply(a, NARROWER, ["t.n"]), drop(a, "t.n"), apply(a, WIDER)];
  changes.push(sql(a, "INSERT INTO t VALUES ('1', 'm1', 'n1')"), apply(a, NARROWER, ["t.n"]), apply(a, WIDER));
  b.apply(changes.toReversed());
  for (const database of [a, b]) {
    while (database.maintain(9));
    expect(all(database)).toEqual([["1", "m1", "n1"]]);
  }
  expect(b.comparableDigest()).toBe(a.comparableDigest());
});

test("the history shows only versions, and each dropped name once", () => {
  const database = nodes.open(WIDER);
  apply(database, BASE, ["t.m", "t.n"]);
  drop(database, "t.n");
  drop(database, "t.n", "t.m");
  const { history } = database.schemas.current();
  expect(history.map(({ version, dropped }) => [version, ...dropped])).toEqual([[3, "t.n", "t.m"], [2, "t.n"], [1]]);
});

test("a drop and a return by a release without records erase the values stamped before the return", () => {
  const [old, b, late] = [nodes.open(WIDER), nodes.open(WIDER), nodes.open(WIDER)];
  const before = [sql(old, "INSERT INTO t VALUES ('1', 'm1', 'n1'), ('2', 'm2', 'n2')"), apply(old, NARROWER, ["t.n"])];
  b.apply(before);
  const dropped = offRecord(drop(old, "t.n"));
  const unaware = sql(b, "UPDATE t SET m = 'new' WHERE id = '2'"); // Hidden values stay.
  const returned = offRecord(apply(old, WIDER));
  b.apply([dropped, returned]);
  late.apply([returned, unaware, dropped, ...before]);
  for (const database of [b, late]) {
    while (database.maintain(1));
    expect(all(database)).toEqual([
      ["1", "m1", null],
      ["2", "new", null],
    ]);
  }
  expect(late.comparableDigest()).toBe(b.comparableDigest());
});

test("a value that the first release left among the unknown columns is shown once the file is opened", () => {
  const path = nodes.newPath();
  const database = openTestDatabase(path, 9, WIDER);
  sql(database, "INSERT INTO t VALUES ('1', 'm1', 'n1')");
  const digest = database.comparableDigest();
  database.close();
  const file = new Database(path);
  file.exec(`UPDATE _patina_rows_t SET n = NULL; DELETE FROM _patina_meta WHERE key = 'past';
    INSERT INTO _patina_extras VALUES ('t', x'040131', x'016e04026e31')`);
  file.close();
  const again = openTestDatabase(path, 9, WIDER);
  expect([all(again), again.comparableDigest()]).toEqual([[["1", "m1", "n1"]], digest]);
  again.close();
});
