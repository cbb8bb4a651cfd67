/** What an agent reports for each way in which its schema files can differ from the schema in use. */
import { expect, test } from "vitest";
import { fileFaults, type SchemaInUse } from "./file-faults.ts";

const OWN = "CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY, old TEXT);";
const NARROWER = OWN.replace(", old TEXT", "");
const MORE = "CREATE TABLE more (id TEXT NOT NULL PRIMARY KEY);";
const IN_USE: SchemaInUse = { cluster: "iad", sql: OWN, version: undefined, refused: undefined, unplaced: [] };
const paths = ["my.sql"];
const containing = (text: string): unknown => expect.stringContaining(text);

test("files that differ only in layout are no fault", () => {
  expect(fileFaults({ paths, sql: `-- Notes\n${OWN.toLowerCase().replace(",", ",\n")}` }, IN_USE)).toEqual({});
});

test.each([undefined, 3])("with version %s, only a changed definition is a problem", (version) => {
  const faultsOf = (sql: string): unknown => fileFaults({ paths, sql }, { ...IN_USE, version });
  expect(faultsOf(NARROWER)).toEqual({
    differs: containing("`patina schema apply --region iad my.sql --ignore notes.old`"),
  });
  expect(faultsOf(OWN + MORE)).toEqual({ differs: containing("add table more") });
  expect(faultsOf(NARROWER + MORE)).toEqual({ differs: containing("lack notes.old, and add table more") });
  expect(faultsOf(OWN.replace("old TEXT", "old INTEGER"))).toEqual({
    differs: containing("is not in use"),
    conflicts: containing("define notes.old differently"),
  });
  expect(fileFaults({ paths, error: "no such file" }, { ...IN_USE, version })).toEqual({
    differs: containing("no such file"),
  });
});

test("files that the rows did not allow are a problem until they are edited", () => {
  const inUse = { ...IN_USE, refused: { sql: OWN + MORE, reason: "a CHECK failed" } };
  expect(fileFaults({ paths, sql: OWN + MORE }, inUse).conflicts).toContain("a CHECK failed");
  expect(fileFaults({ paths, sql: OWN }, inUse)).toEqual({});
});

test("the built-in schema counts only until a schema is applied", () => {
  const [builtIn, inUse] = [
    { paths: [], sql: NARROWER },
    { ...IN_USE, cluster: "global" },
  ];
  expect(fileFaults(builtIn, inUse)).toEqual({ differs: containing("patina schema apply --global schema.sql") });
  expect(fileFaults(builtIn, { ...inUse, version: 1 })).toEqual({});
});

test("data that the files have no place for is reported until a schema is applied", () => {
  const inUse = { ...IN_USE, unplaced: ["more"] };
  expect(fileFaults({ paths, sql: OWN }, inUse)).toEqual({ differs: containing("rows or columns of more") });
  expect(fileFaults({ paths, sql: OWN }, { ...inUse, version: 1 })).toEqual({});
});
