/** An image's rows are hashed once: by its taker, or else by each reader. Its schema follows its deltas. */
import { Database } from "@patina/sqlite";
import { afterAll, expect, test } from "vitest";
import { adoptImage } from "./adopt-image.ts";
import { describeImage, queryImage } from "./edit-image.ts";
import { mergeImages } from "./merge-images.ts";
import { takeDelta } from "./files/delta.ts";
import { scrubImage, takeImage } from "./files/image.ts";
import { rowsTable } from "./tables/layout.ts";
import { openTestDatabase, Scratch } from "./testing/scratch-database.ts";

const scratch = new Scratch("adopt-image");
afterAll(() => scratch.remove());

/** An image of three rows, changed around the engine. Returns its path, and a function that adopts it. */
async function imageAfter(sql: string): Promise<[string, (isScrubbed: boolean) => void]> {
  const [path, image] = [scratch.newPath(), scratch.newPath()];
  const database = openTestDatabase(path, 1, "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, v TEXT);");
  const rows = ["a", "b", "c"].map((id) => ({ table: "t", values: { id, v: "right" } }));
  database.commit([{ kind: "rows", rows }], 1_790_000_000_000);
  const { cluster, digest } = await takeImage(path, image);
  database.close();
  new Database(image).exec(sql.replace("ROWS", rowsTable("t"))).close();
  return [image, (isScrubbed) => adoptImage(image, { cluster, digest, generation: 1, isScrubbed })];
}

test("a changed value is found by the taker, or by a reader if the taker has not looked", async () => {
  const [image, adopt] = await imageAfter("UPDATE ROWS SET v = 'wrong' WHERE id = 'b'");
  expect(() => scrubImage(image)).toThrow("rows of t do not add up");
  expect(() => adopt(false)).toThrow("do not add up");
  expect(() => adopt(true)).not.toThrow();
});

test("a missing row is found in any case", async () => {
  const [, adopt] = await imageAfter("DELETE FROM ROWS WHERE id = 'b'");
  expect(() => adopt(true)).toThrow("do not add up");
});

const NARROW = "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY);";
const WIDE = `${NARROW} CREATE TABLE notes (id TEXT NOT NULL PRIMARY KEY, body TEXT);`;

/** A base, and a delta with a row of a table that schema files have added in between. */
async function widenedAfterBase() {
  const [path, image, delta] = [scratch.newPath(), scratch.newPath(), scratch.newPath()];
  const before = openTestDatabase(path, 1, NARROW);
  const [{ cluster, digest }, since] = [await takeImage(path, image), before.holdings()];
  before.close();
  const after = openTestDatabase(path, 1, WIDE);
  after.commit([{ kind: "rows", rows: [{ table: "notes", values: { id: "a", body: "007" } }] }], 1_790_000_000_000);
  const part = { path: delta, digest: after.digest() };
  takeDelta(path, since, delta);
  after.close();
  return { path, image, base: { cluster, digest, generation: 1 }, part };
}

const notesIn = (image: string): unknown => queryImage(image, "SELECT * FROM notes");

test.each([
  ["its last taker has them", [WIDE]],
  ["a later taker lacks them", [WIDE, NARROW]],
  ["a later taker defines them differently", [WIDE, WIDE.replace("body TEXT", "body INTEGER")]],
])("tables that files have added since the base are restored if %s", async (_, schemas) => {
  const { image, base, part } = await widenedAfterBase();
  adoptImage(image, { ...base, deltas: schemas.map((schemaSql) => ({ ...part, schemaSql })) });
  expect([describeImage(image).schema.sql, notesIn(image)]).toEqual([WIDE, [["a", "007"]]]);
});

test("a merge shows the tables that only the other database's files have added", async () => {
  const { path, image, base } = await widenedAfterBase();
  const other = scratch.newPath();
  await takeImage(path, other);
  adoptImage(image, base);
  mergeImages(image, other);
  expect(notesIn(image)).toEqual([["a", "007"]]);
});
