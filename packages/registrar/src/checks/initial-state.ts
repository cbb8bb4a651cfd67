/**
 * Chooses the state in which a health check starts. A new check is critical, unless its definition says otherwise. But
 * editing a check or restarting the registrar must not take a healthy service out of traffic. An edited check therefore
 * inherits its status, and after a restart, a single success makes a check pass.
 */
import type { Check } from "@patina/consul-protocol";
import type { InitialState, RunningCheck } from "./running-check.ts";

/**
 * The most quick retries that a check gets at startup. The first result then sets the status, so without retries, one
 * failed probe would stop a service whose check normally tolerates several failures.
 */
const FIRST_RETRIES_MAX = 2;

export interface CheckHistory {
  /** Whether the check already existed when the registrar started. */
  readonly existedAtStart: boolean;
  /** The previous version of an edited check, whose status the new version inherits. */
  readonly replaced: RunningCheck | undefined;
}

export function initialState(check: Check, { existedAtStart, replaced }: CheckHistory): InitialState {
  const statusAndOutput = replaced?.result ?? { status: check.initial ?? ("critical" as const), output: "" };
  const leftMs = check.intervalMs; // A TTL check has its whole interval left before it expires.

  // A check's thresholds can require several results in a row to change the status. A "final" result sets the status at
  // once. After a restart, the first result is always final.
  if (existedAtStart) {
    const retries = Math.min(FIRST_RETRIES_MAX, check.failuresToFail - 1);
    return { ...statusAndOutput, isNextFinal: true, retries, leftMs };
  }
  // Otherwise, the definition says whether the first result is final. If an edited check's previous version has had a
  // result, the next result does not count as the first.
  const awaitsFirstResult = replaced?.hasResult !== true;
  return { ...statusAndOutput, isNextFinal: awaitsFirstResult && check.isFirstResultFinal, retries: 0, leftMs };
}
