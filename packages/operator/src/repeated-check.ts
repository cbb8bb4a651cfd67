/**
 * Repeats a check until its findings are certain. One look at a running fleet finds false differences: its agents answer at
 * different moments, and are written to in between. Only a finding that every look confirms is real, or changes faster than
 * replication.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { systemNow } from "@patina/system";

const PAUSE_MS = 250;

export interface RepeatedCheck<T> {
  readonly look: () => Promise<T>;
  /** Reduces the findings to those that both looks have. */
  readonly intersect: (before: T, now: T) => T;
  /** True if nothing is left, or what is left is certain. */
  readonly isCertain: (found: T) => boolean;
}

/**
 * Looks at least once, and until the result is certain or `withinMs` have passed. An error of the first look is thrown; later
 * looks that fail are ignored.
 */
export async function lastingFindings<T>(
  { look, intersect, isCertain }: RepeatedCheck<T>,
  withinMs: number,
): Promise<T> {
  const untilMs = systemNow().monotonicMs + withinMs;
  let found: T = await look();
  while (!isCertain(found) && systemNow().monotonicMs < untilMs) {
    await sleep(PAUSE_MS);
    const again = await look().then(
      (now) => ({ now }),
      () => undefined,
    );
    if (again !== undefined) found = intersect(found, again.now);
  }
  return found;
}
