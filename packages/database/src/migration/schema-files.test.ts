/** A database that has a schema always opens, whatever the schema files say. It takes them whole or not at all. */
import { existsSync } from "node:fs";
import { afterAll, expect, test } from "vitest";
import { AppError, Ranges } from "@patina/base";
import type { ReplicatedDatabase } from "../replicated-database.ts";
import { openTestDatabase, Scratch, scrubbed } from "../testing/scratch-database.ts";

const NOTES = "CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY, body TEXT, old TEXT);";
const TAGS = "CREATE TABLE tags (id TEXT NOT NULL PRIMARY KEY);";
const INDEX = "CREATE INDEX by_body ON notes (body);";
const OWN = `-- @app body\n${NOTES}\n${TAGS}\n${INDEX}\nCREATE VIEW bodies AS SELECT body FROM notes;`;
const MORE = "CREATE TABLE more (id TEXT NOT NULL PRIMARY KEY);";
const VIOLATED = OWN.replace("old TEXT", "old TEXT, n INTEGER DEFAULT 0 CHECK (body <> 'kept')");

const scratch = new Scratch("schema-files");
afterAll(() => scratch.remove());

function unreadable(): never {
  throw new AppError("schema-invalid", "there is no such file");
}

function withRows(path: string): ReplicatedDatabase {
  const database = openTestDatabase(path, 1, OWN);
  const rows = [
    { table: "notes", values: { id: "n", body: "kept", old: "too" } },
    { table: "tags", values: { id: "t" } },
  ];
  expect(database.commit([{ kind: "rows", rows }], 1_790_000_000_000)).toMatchObject([{ ok: true }]);
  return database;
}

test.each<[what: string, files: string | (() => string), isTaken: boolean]>([
  ["add a table", OWN + MORE, true],
  ["lack an index, a view and an annotation", NOTES + TAGS, true],
  ["lack a column", OWN.replace(", old TEXT", ""), false],
  ["lack a table", OWN.replace(TAGS, ""), false],
  ["lack one table and add another", OWN.replace(TAGS, MORE), false],
  ["change a type", OWN.replace("old TEXT", "old INTEGER") + MORE, false],
  ["change a key", OWN.replace(TAGS, "CREATE TABLE tags (name TEXT NOT NULL PRIMARY KEY);"), false],
  ["add a rule that the rows violate", VIOLATED + MORE, false],
  ["do not compile", "CREATE TABLE notes (", false],
  ["cannot be read", unreadable, false],
])("opens at every start with files that %s", (_, files, isTaken) => {
  const path = scratch.newPath();
  const first = withRows(path);
  const digest = first.digest();
  first.close();
  for (let start = 0; start < 2; start++) {
    const database = openTestDatabase(path, 1, "", { schemaSql: files });
    expect(database.schemas.sql).toBe(isTaken ? files : OWN);
    expect(database.read("SELECT * FROM notes, tags")).toEqual([["n", "kept", "too", "t"]]);
    expect([database.digest(), database.schemas.migrationError]).toEqual([digest, undefined]);
    expect(database.schemas.refusedFiles?.sql).toBe(files === VIOLATED + MORE ? files : undefined);
    database.close();
  }
  expect(scrubbed(path)).toBe("");
});

test.each([unreadable, "CREATE TABLE notes (", `-- @machines\n${NOTES}`])(
  "a new database needs usable files, and leaves nothing behind without them: %s",
  (schemaSql) => {
    const path = scratch.newPath();
    expect(() => openTestDatabase(path, 1, "", { schemaSql })).toThrow(
      expect.objectContaining({ code: "schema-invalid" }),
    );
    expect(existsSync(path)).toBe(false);
  },
);

test("a new member with narrower files names the tables whose data it cannot show, until its files have them", () => {
  const [peer, path] = [withRows(scratch.newPath()), scratch.newPath()];
  const narrow = openTestDatabase(path, 2, NOTES.replace(", old TEXT", ""));
  narrow.apply(peer.extract(peer.origin, Ranges.of(1, 1), Infinity).changes);
  expect(narrow.schemas.tablesWithUnknownData().sort()).toEqual(["notes", "tags"]);
  narrow.close();
  const wide = openTestDatabase(path, 2, OWN);
  expect(wide.schemas.tablesWithUnknownData()).toEqual([]);
  expect(wide.read("SELECT * FROM notes, tags")).toEqual([["n", "kept", "too", "t"]]);
  for (const database of [peer, wide]) database.close();
});
