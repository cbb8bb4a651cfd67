/**
 * Pauses a region's publisher when the routers report that a newer generation is publishing for the region. This
 * happens to an agent that has missed a restore, since each restore starts a new generation. The routers will reject
 * its rows until an operator restarts it, so it retries only rarely, in case the report was a mistake.
 */
import { AppError } from "@patina/base";

/**
 * The length of the pause. One request a minute costs nothing, and publishing still resumes soon after a mistake is
 * corrected.
 */
export const ASK_AGAIN_MS = 60_000;

/**
 * Why a request failed:
 * - `replaced`: a newer generation is publishing, and a pause has just begun.
 * - `known`: the same, but a concurrent request has already begun the pause.
 * - `other`: any other error.
 */
export type FailureKind = "replaced" | "known" | "other";

export class ReplacementBackoff {
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  /** True while nothing should be sent. */
  isPaused(nowMs: number): boolean {
    return nowMs < this.#pausedUntilMs;
  }

  /** Records why a request failed. After `replaced`, nothing is sent for a while. */
  onFailed(thrown: unknown, nowMs: number): FailureKind {
    if (!(thrown instanceof AppError) || thrown.code !== "region-replaced") return "other";
    if (this.isPaused(nowMs)) return "known";
    this.#pausedUntilMs = nowMs + ASK_AGAIN_MS;
    return "replaced";
  }
}
