/** The verdict on a rollback fails for each flaw that a user would notice. */
import { expect, test } from "vitest";
import { BAD_PORT, type Outcome, outcomeOfLookup, problemsOf, reportOf, type Run, type Series } from "./judge.js";

/** One attempt a second for a minute. Those from second `from` to second `to` have this outcome. */
function series(kind: Series["kind"], outcome: Outcome, from: number, to = from): Series {
  const attempts = Array.from({ length: 60 }, (_, at) => ({
    sentMs: at * 1000,
    endedMs: at * 1000,
    ...(at >= from && at <= to && outcome),
  }));
  return { kind, app: "web", client: "iad-1", attempts };
}

function run(more: readonly Series[], rule: Run["rule"] = "keep-leased"): Run {
  const usual = [series("lookup", { flaw: "bad" }, 0, 20), series("write", { flaw: "failed" }, 5, 15)];
  return { rule, fromMs: 0, commandEndedMs: 30_000, toMs: 60_000, series: [...usual, ...more], faults: [] };
}

test.each([
  [{ ports: [2, 1] }, [1, 2], undefined],
  [{ ports: [] }, [], undefined],
  [{ ports: [] }, [1], "absent"],
  [{ ports: [] }, undefined, "absent"],
  [{ ports: [1] }, [], "dead"],
  [{ ports: [1] }, [1, 2], "partial"],
  [{ ports: [1, BAD_PORT] }, [1], "bad"],
  [{ errors: ["ECONNREFUSED", "ESERVFAIL"] }, [1], "failed"],
])("the answer %j for the machines %j has the flaw %s", (answer, running, flaw) => {
  expect(outcomeOfLookup(answer, running).flaw).toBe(flaw);
});

test("refused writes and bad data pass while the command runs, and are measured", () => {
  expect(problemsOf(run([]))).toEqual([]);
  const report = reportOf(run([series("write", { flaw: "failed" }, 10, 25)])).join("\n");
  expect(report).toMatch(/without writes at iad-1 +12\.0 s/);
  expect(report).toMatch(/without writes at any agent +7\.0 s/);
  expect(report).toMatch(/no longer served +20\.0 s/);
});

test.each([
  ["request", "failed", 10],
  ["request", "distant", 10],
  ["lookup", "failed", 10],
  ["lookup", "absent", 10],
  ["lookup", "dead", 10],
  ["lookup", "partial", 10],
  ["lookup", "bad", 35],
  ["write", "failed", 35],
] as const)("a single %s with the flaw %s after %i s fails the run", (kind, flaw, at) => {
  expect(problemsOf(run([series(kind, { flaw }, at)]))).toHaveLength(1);
});

test("without --keep-leased, only leased apps may be wrong, until their repair, and none may be absent", () => {
  const dead = series("lookup", { flaw: "dead" }, 25);
  expect(problemsOf(run([dead], "revert-leased"))).toEqual([]);
  const wrong = [
    { ...dead, app: "steady" },
    series("lookup", { flaw: "dead" }, 40),
    series("lookup", { flaw: "absent" }, 25),
  ];
  expect(problemsOf(run(wrong, "revert-leased"))).toHaveLength(3);
});

test("a run without bad data, or with an idle client, proves nothing about any release", () => {
  const idle = { ...series("request", {}, 0), attempts: [] };
  expect(problemsOf({ ...run([], "last-release"), series: [idle] })).toEqual([
    "web, iad-1: sent nothing for 60.0 s",
    "the bad data was never served",
  ]);
});
