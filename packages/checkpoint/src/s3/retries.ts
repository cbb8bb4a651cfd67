/**
 * Retries S3 requests that failed for a temporary reason, with exponential backoff. This replaces the AWS SDK's own
 * retries, which give up after half a second, and stop altogether once a few dozen requests have failed.
 *
 * If the store has never responded, its address is probably wrong, so a request gets only a few attempts. If it has
 * responded before, it is probably restarting, so the retries continue for up to `outageMs`.
 */
import { setTimeout as delay } from "node:timers/promises";
import type { AppError } from "@patina/base";
import { isOutage } from "../store-failure.ts";
import { isClosedConnection, isOneOffFailure } from "./s3-error.ts";
import type { S3Limits } from "./s3-limits.ts";

const FIRST_PAUSE_MS = 100;
const PAUSE_MS_MAX = 3000;

/**
 * Sends a request once. `isRepeat` is true for a retry, in which case an earlier attempt may have reached the store.
 */
export type Attempt<T> = (signal: AbortSignal, isRepeat: boolean) => Promise<T>;

/** Converts an SDK error to an `AppError`. `earlier` is the error of the previous attempt. */
type Explain = (thrown: unknown, earlier: unknown) => AppError;

export class Retries {
  readonly #limits: S3Limits;
  /** Whether to keep retrying through an outage. It is true after a success, until an outage outlasts `outageMs`. */
  #expectsRecovery = false;

  constructor(limits: S3Limits) {
    this.#limits = limits;
  }

  /** Calls `attempt` until it succeeds. Throws the last error if that error is permanent or the retries are used up. */
  async run<T>(attempt: Attempt<T>, explain: Explain, attemptMs = this.#limits.attemptMs): Promise<T> {
    let outageDeadline: AbortSignal | undefined;
    let earlier: unknown;
    for (let count = 1; ; count++) {
      try {
        const result = await attempt(AbortSignal.timeout(attemptMs), count > 1);
        this.#expectsRecovery = true;
        return result;
      } catch (thrown) {
        const error = explain(thrown, earlier);
        earlier = thrown;
        const isTemporary = isOneOffFailure(thrown) || isOutage(error);
        if (!isTemporary) throw error;
        outageDeadline ??= AbortSignal.timeout(this.#limits.outageMs); // Counts from the first failure.
        if (!this.#shouldRetry(thrown, count, outageDeadline)) throw error;
      }
      await delay(Math.min(PAUSE_MS_MAX, FIRST_PAUSE_MS * 2 ** (count - 1)));
    }
  }

  #shouldRetry(thrown: unknown, attemptCount: number, outageDeadline: AbortSignal): boolean {
    const hasAttemptsLeft = attemptCount < this.#attemptsMaxAfter(thrown);
    // A one-off failure affects only this request, such as a write conflict or bytes corrupted in transit.
    if (isOneOffFailure(thrown)) return hasAttemptsLeft;
    // The store is down. Once the deadline has passed, stop expecting a recovery. Otherwise each later request, such as
    // the cleanup after this failure, would wait another `outageMs`.
    if (outageDeadline.aborted) this.#expectsRecovery = false;
    return hasAttemptsLeft || this.#expectsRecovery;
  }

  /**
   * Returns the limit on all attempts, given this error. If the store has been working, a closed connection gets a
   * second attempt even if retries are turned off, because a server may close a keep-alive connection at any time.
   */
  #attemptsMaxAfter(thrown: unknown): number {
    const { attempts } = this.#limits;
    return this.#expectsRecovery && isClosedConnection(thrown) ? Math.max(attempts, 2) : attempts;
  }
}
