/**
 * Recovers an agent that started while its host's clock was ahead. Each start of an agent is numbered with its time
 * (`identity.boot`), and the other members reject a number from the future. For example, an agent that starts with
 * tomorrow's date is rejected even after it has learned the correct time. It has to discard the number and restart.
 */
import { AppError, asAppError } from "@patina/base";
import type { DataDir } from "@patina/data-dir";
import { defaultMembershipConfig } from "@patina/membership";

/** Whether this start's number is further ahead of `nowMs` than members tolerate. */
export function isStartNumberAhead(dataDir: DataDir, nowMs: number): boolean {
  return dataDir.identity.boot > nowMs + defaultMembershipConfig.bootAheadMs;
}

/** Discards the stored start number, and returns the error with which the process exits. */
export function resetStartNumber(dataDir: DataDir): AppError {
  try {
    dataDir.resetBootNumber();
  } catch (thrown) {
    return asAppError(thrown);
  }
  return new AppError(
    "member-outlived",
    "this agent has started while its clock was ahead, so members refuse its start number",
    { hint: "Start it again." },
  );
}
