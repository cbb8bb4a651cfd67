/**
 * Turns the results of a health check's probes into its status. As in Consul, the status changes only after a
 * configured number of consecutive successes or failures, so that one slow response need not take a service out of
 * traffic.
 */
import type { Check, CheckStatus } from "@patina/consul-protocol";

export interface Result {
  readonly status: CheckStatus;
  readonly output: string;
}

/** The current status, with the number of consecutive successes or failures. */
export interface Tally extends Result {
  readonly successes: number;
  readonly failures: number;
}

type Thresholds = Pick<Check, "successesToPass" | "failuresToWarn" | "failuresToFail">;

/**
 * Returns the initial tally. With `isNextFinal`, both counts start at their thresholds, so the next result sets the
 * status.
 */
export function firstTally(check: Thresholds, { status, output }: Result, isNextFinal: boolean): Tally {
  const [successes, failures] = isNextFinal ? [check.successesToPass, check.failuresToFail] : [0, 0];
  return { status, output, successes, failures };
}

/** Counts one probe's result, where a warning counts as a success. The status stays until a threshold is reached. */
export function addResult(check: Thresholds, before: Tally, result: Result): Tally {
  if (result.status !== "critical") {
    const successes = before.successes + 1;
    return { ...(successes >= check.successesToPass ? result : before), successes, failures: 0 };
  }
  const failures = before.failures + 1;
  if (failures >= check.failuresToFail) return { ...result, successes: 0, failures };
  const isWarning = failures >= check.failuresToWarn;
  return { ...(isWarning ? { ...result, status: "warning" } : before), successes: 0, failures };
}
