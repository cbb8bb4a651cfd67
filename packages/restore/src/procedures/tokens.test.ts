/** Which rows of the table of tokens a restore takes from several copies. */
import { expect, test } from "vitest";
import type { ReplicaRecords } from "./replica-records.ts";
import { validTokens } from "./tokens.ts";

/** It holds the versions up to `head`, and has the row in the version `written`. */
function witness(head: number, written?: number): ReplicaRecords {
  const rows =
    written === undefined ? [] : [["origin:1", { values: { written }, origin: "a", version: written }] as const];
  return { holdings: { a: `1-${head}` }, tokens: new Map(rows) };
}

test("the later state of a record counts in any order of the copies, and a deletion beats both", () => {
  const [early, late, deleted] = [witness(2, 1), witness(4, 3), witness(5)];
  expect([validTokens([early, late]), validTokens([late, early])]).toEqual([[{ written: 3 }], [{ written: 3 }]]);
  expect(validTokens([late, deleted, early])).toEqual([]);
});
