/** A check that did not run, or that only ran out of time, never counts as passed. */
import { expect, test } from "vitest";
import { judgeBug, judgeProof, type TestReport } from "./verdicts.ts";

const CLEAN: TestReport = { passed: 3, failures: [], skips: [] };
const failing = (...errors: string[]): TestReport => ({ ...CLEAN, failures: [{ test: "a test", errors }] });

test.each<[TestReport, string, string?]>([
  [CLEAN, "passed"],
  [{ ...CLEAN, passed: 0 }, "failed", "no test ran"],
  [{ ...CLEAN, skips: ["not installed: dig", "not installed: dig"] }, "cannot run here", "not installed: dig"],
  [{ ...CLEAN, skips: ["not installed: dig", null] }, "failed", "a test was skipped without a reason"],
  [{ ...failing("Error: no"), skips: ["not installed: dig"] }, "failed", "a test"],
])("a proof with the report %j has %s", (report, outcome, detail) => {
  expect(judgeProof(report)).toEqual({ outcome, detail });
});

test.each([
  ["Error: Test timed out in 180000ms."],
  ["Error: Hook timed out in 180000ms."],
  ["Error: not within 20 s: iad-1 is ready"],
  ["AssertionError: expected 1 to be 2", "Error: Matcher did not succeed in time."],
  ["File timed out"],
])("%s catches only a bug that is meant to hang there", (...errors) => {
  const inconclusive = { outcome: "failed", detail: expect.stringMatching(/^inconclusive/) as string };
  expect(judgeBug(failing(...errors), {})).toEqual(inconclusive);
  expect(judgeBug(failing(...errors), { complaint: /not within .*: fra is lost/ })).toEqual(inconclusive);
  expect(judgeBug(failing(...errors), { complaint: new RegExp(errors[0]) })).toEqual({ outcome: "passed" });
});

test("a bug is caught only by a check that ran and failed", () => {
  const wrong = failing("AssertionError: rows: one is missing");
  expect(judgeBug(wrong, {}).outcome).toBe("passed");
  expect(judgeBug(wrong, { complaint: /rows: / }).outcome).toBe("passed");
  expect(judgeBug(wrong, { complaint: /ages: / }).detail).toBe("the test failed, but not with /ages: /");
  expect(judgeBug(CLEAN, {})).toEqual({ outcome: "failed", detail: "the bug survived" });
  expect(judgeBug({ ...CLEAN, skips: ["needs root"] }, {}).outcome).toBe("cannot run here");
  expect(judgeBug(failing(), {})).toEqual({ outcome: "failed", detail: "inconclusive: a test" });
  for (const error of ["ReferenceError: a is not defined", "TypeError: a.b is not a function", "File did not load"])
    expect(judgeBug(failing(error), {}).outcome).toBe("failed");
});
