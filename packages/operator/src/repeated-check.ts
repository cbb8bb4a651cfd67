/**
 * Repeats a consistency check to filter out transient findings, for commands such as `patina verify`. A single check of
 * a running fleet finds false differences, because agents respond at different moments while writes continue. A finding
 * that appears in every check is either real, or concerns data that changes faster than it replicates.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { systemNow } from "@patina/system";

const PAUSE_MS = 250;

export interface RepeatedCheck<T> {
  readonly check: () => Promise<T>;
  /** Returns the findings that both checks have in common. */
  readonly intersect: (before: T, now: T) => T;
  /** Whether checking can stop, because no findings remain or the remaining ones are certainly real. */
  readonly isCertain: (found: T) => boolean;
}

/**
 * Checks at least once, and repeats until the result is certain or `withinMs` has passed. An error in the first check
 * is thrown, and later errors are ignored.
 */
export async function persistentFindings<T>(
  { check, intersect, isCertain }: RepeatedCheck<T>,
  withinMs: number,
): Promise<T> {
  const untilMs = systemNow().monotonicMs + withinMs;
  let found: T = await check();
  while (!isCertain(found) && systemNow().monotonicMs < untilMs) {
    await sleep(PAUSE_MS);
    // The result is wrapped, so that undefined can only mean that the check has failed.
    const again = await check().then(
      (now) => ({ now }),
      () => undefined,
    );
    if (again !== undefined) found = intersect(found, again.now);
  }
  return found;
}
