/**
 * Repeats requests that failed for a reason that may pass. The SDK's own retries are over in half a second, and stop altogether once
 * a few dozen requests have failed.
 *
 * A store that has never answered gets only a few attempts, since its address is probably wrong. A store that has answered is
 * probably restarting, and is waited for.
 */
import { setTimeout as delay } from "node:timers/promises";
import type { AppError } from "@patina/base";
import { isOutage } from "../store-failure.js";
import { isClosedConnection, isMishap } from "./s3-error.js";
import type { S3Limits } from "./s3-limits.js";

const FIRST_PAUSE_MS = 100;
const PAUSE_MS_MAX = 3000;

/** `isRepeat`: an earlier attempt may have reached the store. */
export type Attempt<T> = (signal: AbortSignal, isRepeat: boolean) => Promise<T>;

/** Gives an error of the SDK its code. `earlier` is that of the attempt before. */
type Explain = (thrown: unknown, earlier: unknown) => AppError;

export class Retries {
  readonly #limits: S3Limits;
  #hasWorked = false;

  constructor(limits: S3Limits) {
    this.#limits = limits;
  }

  /** Throws the error of the last attempt. */
  async run<T>(attempt: Attempt<T>, explain: Explain, attemptMs = this.#limits.attemptMs): Promise<T> {
    const { attempts, outageMs } = this.#limits;
    let patience: AbortSignal | undefined;
    let earlier: unknown;
    for (let count = 1; ; count++) {
      try {
        const result = await attempt(AbortSignal.timeout(attemptMs), count > 1);
        this.#hasWorked = true;
        return result;
      } catch (thrown) {
        const error = explain(thrown, earlier);
        earlier = thrown;
        const isDown = isOutage(error) && !isMishap(thrown);
        if (!isDown && !isMishap(thrown)) throw error;
        // A kept connection may have been closed at any time, so even a caller without patience gets a new one.
        const attemptsMax = this.#hasWorked && isClosedConnection(thrown) ? Math.max(attempts, 2) : attempts;
        patience ??= AbortSignal.timeout(outageMs);
        // Requests that follow a given-up outage, such as those that clean up, must not wait for it again.
        if (isDown && patience.aborted) this.#hasWorked = false;
        if (count >= attemptsMax && !(isDown && this.#hasWorked)) throw error;
      }
      await delay(Math.min(PAUSE_MS_MAX, FIRST_PAUSE_MS * 2 ** (count - 1)));
    }
  }
}
