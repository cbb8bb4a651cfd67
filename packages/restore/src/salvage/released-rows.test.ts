/** Reads the `salvage.leased.ndjson` in which an agent of version 0.6.0 (467b11b62) saved a row whose table a rollback removed. */
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { rowsOf } from "./sources.ts";

test("a leased row that did not fit the restored schema is read with its values and its time", async () => {
  const rows = [];
  for await (const row of rowsOf(fileURLToPath(new URL("../testing/467b11b62.leased.ndjson", import.meta.url))))
    rows.push(row);
  expect(rows).toMatchObject([
    {
      table: "jobs",
      values: { id: "iad-1/mine/job", app: "web", worker: "iad-1" },
      deleted: false,
      at: "2027-01-04T03:42:43.251Z",
    },
  ]);
});
