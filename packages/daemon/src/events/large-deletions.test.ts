/** Which transactions count as a large deletion. */
import type { ChangedRow } from "@patina/base";
import { expect, test } from "vitest";
import { LARGE_DELETION_ROWS, largeDeletions, LAST_ROWS_OF_APP } from "./large-deletions.js";

const rows = (count: number, app: string | undefined, kind: ChangedRow["kind"] = "delete"): ChangedRow[] =>
  Array.from({ length: count }, (_, n) => ({ table: "machines", key: [n], kind, appBefore: app, app: undefined }));
const hasRows = (_: string, app: string): boolean => app !== "ended";

test.each([
  ["a large update", rows(5000, "web", "upsert"), []],
  ["a scale-down", rows(LARGE_DELETION_ROWS - 1, "web"), []],
  ["the end of a small app", rows(LAST_ROWS_OF_APP - 1, "ended"), []],
  ["the end of an app", rows(LAST_ROWS_OF_APP, "ended"), [{ subject: "machines of ended", rows: 10 }]],
  ["many rows of two apps", [...rows(50, "b"), ...rows(50, "a")], [{ subject: "machines of a, b", rows: 100 }]],
  ["many rows without an app", rows(LARGE_DELETION_ROWS, undefined), [{ subject: "machines", rows: 100 }]],
])("%s", (_, changed, recorded) => {
  expect(largeDeletions(changed, hasRows)).toEqual(recorded);
});
