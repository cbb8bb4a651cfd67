/** An app's high-water mark never falls while its rows leave it, locally and on a peer. */
import { type Change, must, type RowWrite } from "@patina/base";
import { afterEach, beforeEach, expect, test } from "vitest";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { openTestDatabase, Scratch, scrubbed } from "../testing/scratch-database.ts";

const SCHEMA = "-- @app app\nCREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, app TEXT NOT NULL DEFAULT '');";
const WALL = 1_790_000_000_000;
let scratch: Scratch;
let paths: string[];
let [database, peer]: ReplicatedDatabase[] = [];

const storeOf = (of: ReplicatedDatabase | undefined): ReplicatedDatabase => must(of, "an open store");

beforeEach(() => {
  scratch = new Scratch("app-high");
  paths = [scratch.newPath(), scratch.newPath()];
  [database, peer] = paths.map((path, i) => openTestDatabase(path, i + 1, SCHEMA));
});

afterEach(() => {
  database?.close();
  peer?.close();
  const found = paths.map(scrubbed).join("");
  scratch.remove();
  if (found !== "") throw new Error(found);
});

/** Writes at the first store, and applies the change at the second one. */
function write(row: RowWrite): Change {
  const [outcome] = storeOf(database).commit([{ kind: "rows", rows: [row] }], WALL);
  if (outcome?.ok !== true) throw must(outcome, "an outcome").error;
  const change = must(outcome.change, "a change");
  storeOf(peer).apply([change], [], new Map());
  return change;
}

const put = (app: string): RowWrite => ({ table: "t", values: { id: "m", app } });
const gone: RowWrite = { table: "t", values: { id: "m" }, deleted: true };
const highWater = (app: string): bigint[] =>
  [database, peer].map((each) => storeOf(each).apps.latestTimestamp("t", app));

test("a row that goes to another app leaves its stamp with the first one", () => {
  write(put("web"));
  const { hlc } = write(put("api"));
  expect(highWater("web")).toEqual([hlc, hlc]);
  write(gone);
  expect(highWater("web")).toEqual([hlc, hlc]);
});

test("so does a deleted row that returns with another app, and a statement that renames", () => {
  write(put("web"));
  const deleted = write(gone);
  expect(highWater("web")).toEqual([deleted.hlc, deleted.hlc]);
  const { hlc } = write(put("api"));
  expect(highWater("web")).toEqual([hlc, hlc]);
  const renamed = storeOf(database).commit(
    [{ kind: "statements", statements: [{ sql: "UPDATE t SET app = 'old'", params: [] }] }],
    WALL,
  );
  if (renamed[0]?.ok !== true) throw must(renamed[0], "an outcome").error;
  expect(storeOf(database).apps.latestTimestamp("t", "api")).toBe(must(renamed[0].change, "a change").hlc);
});
