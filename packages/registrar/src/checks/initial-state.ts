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
  const inheritsResult = replaced?.hasResult === true;
  return {
    ...(replaced?.result ?? { status: check.initial ?? "critical", output: "" }),
    // A "final" result sets the status regardless of the check's thresholds.
    isNextFinal: existedAtStart || (!inheritsResult && check.isFirstResultFinal),
    retries: existedAtStart ? Math.min(FIRST_RETRIES_MAX, check.failuresToFail - 1) : 0,
    leftMs: check.intervalMs,
  };
}
