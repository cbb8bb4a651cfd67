/**
 * Pauses a border after the global tier reports that a newer generation publishes for its region. Its rows will be refused
 * until an operator restarts the agent, so it retries rarely, in case the report was a mistake.
 */
import { AppError } from "@patina/base";

/** Rare enough to cost nothing, and soon enough after a mistake was corrected. */
export const ASK_AGAIN_MS = 60_000;

/** `known`: already reported, by a request sent at the same time. */
export type Verdict = "replaced" | "known" | "other";

export class Replaced {
  #heldUntilMs = Number.NEGATIVE_INFINITY;

  /** True while nothing should be sent. */
  isHeld(nowMs: number): boolean {
    return nowMs < this.#heldUntilMs;
  }

  /** Records why a request failed. After `replaced`, nothing is sent for a while. */
  onFailed(thrown: unknown, nowMs: number): Verdict {
    if (!(thrown instanceof AppError) || thrown.code !== "region-replaced") return "other";
    if (this.isHeld(nowMs)) return "known";
    this.#heldUntilMs = nowMs + ASK_AGAIN_MS;
    return "replaced";
  }
}
