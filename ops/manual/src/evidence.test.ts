/** The summary of the proof record claims no more than was recorded. No test here reads the real record. */
import type { Result, Results } from "@patina/proofs";
import { manualText } from "@patina/testkit";
import { expect, test } from "vitest";
import { summaryOf, withSummary } from "./evidence.ts";

const PASSED = { outcome: "passed", commit: "old", at: "2027-01-01T10:00:00.000Z", seconds: 1 } as const;

const recordOf = (...results: (Partial<Result> & { name: string })[]): Results =>
  new Map(results.map((result) => [result.name, { ...PASSED, ...result }]));

test("an entry without a result has not passed, and a result without an entry does not count", () => {
  const summary = summaryOf({ Proofs: ["a", "b", "c"] }, recordOf({ name: "a" }, { name: "baseline: a" }), "now");
  expect(summary).toContain("1 of 3 entries had passed");
  expect(summary).toContain("| Proofs | 1 | 0 | 0 | 0 | 2 |");
  expect(summaryOf({ Proofs: ["a", "b"] }, recordOf(), "now")).toContain("None of the 2 entries");
});

test("the commits are summed up, and each result that has not passed is named with its reason", () => {
  const record = recordOf(
    { name: "a" },
    { name: "b", outcome: "failed", detail: "b.test.ts > it holds", commit: "new-dirty", at: "2027-01-02T09:30:00Z" },
    { name: "c", outcome: "cannot run here", detail: "needs qemu" },
    { name: "d", outcome: "interrupted" },
  );
  const summary = summaryOf({ Proofs: [...record.keys()] }, record, "now");
  expect(summary).toContain("As of 2027-01-02 09:30 UTC, **1 of 4");
  expect(summary).toContain(
    "from 2 commits, the oldest result from `old` on 2027-01-01, and 1 of them ran with uncommitted",
  );
  expect(summaryOf({ Proofs: ["a"] }, record, "now")).toContain("all ran on `old`.");
  expect(summary).toContain("| b | failed | The test “it holds” failed. |");
  expect(summary).toContain("| c | cannot run here | needs qemu |");
  expect(summary).toContain("| d | interrupted |");
});

test("only results that name their Node.js count for that version", () => {
  const record = recordOf(
    { name: "a" },
    { name: "b", node: "24.24.0" },
    { name: "c", node: "24.24.0" },
    { name: "d", node: "24.24.0", outcome: "failed" },
    { name: "e", node: "20.20.2" },
  );
  expect(summaryOf({ Proofs: [...record.keys()] }, record, "now")).toContain(
    "Of the entries that passed, 2 ran on Node.js 24.24.0 and 1 on Node.js 20.20.2.",
  );
});

test("only passes with the lock file's hash match the release", () => {
  const record = recordOf(
    { name: "a" },
    { name: "b", libraries: "earlier" },
    { name: "c", libraries: "now" },
    { name: "d", libraries: "now", outcome: "failed" },
  );
  expect(summaryOf({ Proofs: [...record.keys()] }, record, "now")).toContain(
    "**1 of those passes match this release's libraries,** whose hash is `now`. The others ran with different",
  );
  expect(summaryOf({ Proofs: ["c", "d"] }, record, "now")).not.toContain("The others");
});

test("a new summary replaces the old one, and keeps the rest of the page", () => {
  const page = manualText("reference/evidence");
  const written = withSummary(withSummary(page, "FIRST"), "SECOND");
  expect(written.match(/FIRST|SECOND/g)).toEqual(["SECOND"]);
  expect(written.match(/^#.*/gm)).toEqual(page.match(/^#.*/gm));
  expect(() => withSummary("# Evidence", "")).toThrow(/needs the line/);
});
