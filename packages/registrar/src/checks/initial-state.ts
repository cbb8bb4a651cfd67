/**
 * Chooses the state in which a health check starts. A new check is critical, unless its definition says otherwise.
 * Editing a check or restarting the registrar must not take a healthy service out of traffic, so those cases differ.
 */
import type { Check } from "@patina/consul-protocol";
import type { InitialState, RunningCheck } from "./running-check.js";

/**
 * At startup, a check that tolerates several failures gets up to this many quick retries, so that one failed probe does
 * not stop a healthy service.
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

  // After a restart, the next result is "final": it sets the status regardless of the check's thresholds.
  if (existedAtStart) {
    const retries = Math.min(FIRST_RETRIES_MAX, check.failuresToFail - 1);
    return { ...statusAndOutput, isNextFinal: true, retries, leftMs };
  }
  // A definition can make a check's very first result final too. An edited check may already have had that result.
  const awaitsFirstResult = replaced?.hasResult !== true;
  return { ...statusAndOutput, isNextFinal: awaitsFirstResult && check.isFirstResultFinal, retries: 0, leftMs };
}
