/** Decides what one run of a test file proves. */
import type { PlantedBug } from "./planted-bug.ts";

export const OUTCOMES = ["passed", "failed", "interrupted", "cannot run here"] as const;

export interface Verdict {
  readonly outcome: (typeof OUTCOMES)[number];
  /** Why it has not passed. */
  readonly detail?: string | undefined;
}

export interface Failure {
  readonly test: string;
  /** The test's first error and its causes, one line each. */
  readonly errors: readonly string[];
}

/** What ops/dev/summary-reporter.ts writes to the file in `PATINA_TEST_REPORT`. */
export interface TestReport {
  readonly passed: number;
  readonly failures: readonly Failure[];
  /** One reason for each skipped test, or null if the test gives none. */
  readonly skips: readonly (string | null)[];
}

/** How the test kit's `until`, vitest and the runner report that they have stopped waiting. */
const TIMEOUT = /not within \d|did not succeed in time|\b(Test|Hook|File) timed out|Timed out in wait|TimeoutError/;

export function judgeProof({ passed, failures, skips }: TestReport): Verdict {
  const [failure] = failures;
  if (failure !== undefined) return { outcome: "failed", detail: failure.test };
  if (skips.includes(null)) return { outcome: "failed", detail: "a test was skipped without a reason" };
  if (skips.length > 0) return { outcome: "cannot run here", detail: [...new Set(skips)].join("; ") };
  return passed > 0 ? { outcome: "passed" } : { outcome: "failed", detail: "no test ran" };
}

/** A planted bug passes if its test catches it. */
export function judgeBug(report: TestReport, { complaint }: Pick<PlantedBug, "complaint">): Verdict {
  const [failure] = report.failures;
  if (failure === undefined) {
    const verdict = judgeProof(report);
    return verdict.outcome === "passed" ? { outcome: "failed", detail: "the bug survived" } : verdict;
  }
  const detail = whyNotCaught(failure, complaint);
  return detail === undefined ? { outcome: "passed" } : { outcome: "failed", detail };
}

function whyNotCaught({ test, errors }: Failure, complaint: RegExp | undefined): string | undefined {
  const says = (pattern: RegExp): boolean => errors.some((error) => pattern.test(error));
  if (errors.length === 0) return `inconclusive: ${test}`;
  if (complaint !== undefined && says(complaint)) return undefined;
  if (says(TIMEOUT)) return "inconclusive: the test timed out, and the bug is not meant to hang there";
  if (says(/^File did not load/)) return "inconclusive: the test file did not load";
  if (says(/^ReferenceError|^TypeError: .* is not a (function|constructor)/))
    return "the bug uses a name that does not exist";
  return complaint === undefined ? undefined : `the test failed, but not with ${complaint}`;
}
