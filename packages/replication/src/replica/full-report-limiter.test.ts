/** Waiting peers cause one further comparison, not one for each answer. */
import { expect, test } from "vitest";
import { FullReportLimiter } from "./full-report-limiter.ts";

const NOW = { monotonicMs: 0, wallMs: 0 };

test("only the first answer of the asked peer leads to a comparison, and a match ends the wait", () => {
  const reports = new FullReportLimiter(2000);
  expect([reports.beginRequestOrPostpone("a", NOW), reports.beginRequestOrPostpone("b", NOW)]).toEqual([true, false]);
  expect(["c", "a", "a"].map((peer) => reports.onAnswered(peer))).toEqual([false, true, false]);
  expect([reports.beginRequestOrPostpone("a", NOW), reports.onAnswered("a")]).toEqual([true, false]);
  expect([reports.endRequestAndTakePostponed("a"), reports.endRequestAndTakePostponed("a")]).toEqual([["b"], []]);
});
