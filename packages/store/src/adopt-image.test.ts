/** An image's rows are hashed once: by its taker, or else by each reader. */
import { Database } from "@patina/sqlite";
import { afterAll, expect, test } from "vitest";
import { adoptImage } from "./adopt-image.js";
import { scrubImage, takeImage } from "./files/image.js";
import { rowsTable } from "./tables/layout.js";
import { openStore, Scratch } from "./testing/scratch-store.js";

const scratch = new Scratch("adopt-image");
afterAll(() => scratch.remove());

/** An image of three rows, changed around the engine. Returns its path, and a function that adopts it. */
async function imageAfter(sql: string): Promise<[string, (isScrubbed: boolean) => void]> {
  const [path, image] = [scratch.newPath(), scratch.newPath()];
  const store = openStore(path, 1, "CREATE TABLE t (id TEXT NOT NULL PRIMARY KEY, v TEXT);");
  const rows = ["a", "b", "c"].map((id) => ({ table: "t", values: { id, v: "right" } }));
  store.commit([{ kind: "rows", rows }], 1_790_000_000_000);
  const { cluster, digest } = await takeImage(path, image);
  store.close();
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
