/**
 * Recognises checkpoints that a wrong clock has dated in the future. Until its date has come, such a checkpoint counts
 * as the newest only if all others are future-dated too. Without this rule, one checkpoint dated next year would keep
 * all others from being taken, restored or tested for a year.
 */
import type { IdParts } from "./keys.ts";

/** Allows for differences between the clocks of a store's servers. */
const CLOCK_DIFFERENCE_MAX_MS = 60_000;

export function isFutureDated(takenAtMs: number, nowMs: number): boolean {
  return takenAtMs - nowMs > CLOCK_DIFFERENCE_MAX_MS;
}

/** Returns the newest checkpoint that is not dated in the future, or the last checkpoint if all of them are. */
export function newestUnlessFutureDated<Dated extends Pick<IdParts, "takenAtMs">>(
  oldestFirst: readonly Dated[],
  nowMs: number,
): Dated | undefined {
  return oldestFirst.findLast(({ takenAtMs }) => !isFutureDated(takenAtMs, nowMs)) ?? oldestFirst.at(-1);
}
