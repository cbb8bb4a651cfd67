/** Which writes are recorded in the event log. */
import type { ChangedRow } from "@patina/base";
import { expect, test } from "vitest";
import { LARGE_DELETION_ROWS, LAST_ROWS_OF_APP, WriteAudit } from "./write-audit.ts";

const rows = (count: number, app: string | undefined, kind: ChangedRow["kind"] = "delete"): ChangedRow[] =>
  Array.from({ length: count }, (_, n) => ({ table: "machines", key: [n], kind, appBefore: app, app: undefined }));
const hasRows = (_: string, app: string): boolean => app !== "ended";
const newAudit = (): WriteAudit => new WriteAudit({ worker: "iad-1", hasRows });
const WRITE = { kind: "rows", rows: [] } as const;

test.each([
  ["a large update", rows(5000, "web", "upsert"), []],
  ["a scale-down", rows(LARGE_DELETION_ROWS - 1, "web"), []],
  ["the end of a small app", rows(LAST_ROWS_OF_APP - 1, "ended"), []],
  ["the end of an app", rows(LAST_ROWS_OF_APP, "ended"), [{ subject: "machines of ended", rows: 10 }]],
  ["many rows of two apps", [...rows(50, "b"), ...rows(50, "a")], [{ subject: "machines of a, b", rows: 100 }]],
  ["many rows without an app", rows(LARGE_DELETION_ROWS, undefined), [{ subject: "machines", rows: 100 }]],
])("%s", (_, changed, recorded) => {
  expect(newAudit().onCommitted(WRITE, changed)).toMatchObject(recorded);
});

test("the small transactions of one request add up, and each row is counted once", () => {
  const audit = newAudit();
  const counted = [60, 60, 0, 1].map((count) => audit.onCommitted(WRITE, rows(count, "web")).map((it) => it.rows));
  expect(counted).toEqual([[], [120], [], [1]]);
});

test("a worker's claim of its own row counts only in a handoff", () => {
  const claims = ["iad-1", "iad-2"].flatMap((from) =>
    rows(1, "web", "upsert").map((row) => ({ ...row, claim: { from } })),
  );
  expect(newAudit().onCommitted(WRITE, claims)).toEqual([{ action: "claim", subject: "machines", rows: 1 }]);
  expect(newAudit().onCommitted({ kind: "handoffs", handoffs: [] }, claims)).toMatchObject([{ rows: 2 }]);
});
