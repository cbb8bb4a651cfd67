/**
 * Decides whether a checkpoint is due, and of which level. A base is a full checkpoint, and the other levels are
 * deltas:
 *
 *   d0     every 10 s, with the changes since the newest checkpoint of any level
 *   d1     every 5 minutes, with the changes since the newest base, d2 or d1
 *   d2     every hour, with the changes since the newest base or d2
 *   base   every day, or when too much has changed
 *
 * A restore therefore reads at most a base, 23 d2, 11 d1 and 29 d0. Periods follow the object store's clock, so that
 * all members agree on them. It does no harm if a member checks late, twice, or at the same time as another member.
 */
import { isFutureDated } from "../manifest/future-dated.ts";
import { type Level, LEVELS } from "../manifest/keys.ts";

export interface ScheduleConfig {
  /** The length of a level's period, in milliseconds. */
  readonly periodMs: Readonly<Record<Level, number>>;
  /** Members take turns: before it takes a due checkpoint, a member waits this long for each member ahead of it. */
  readonly turnMs: number;
  /** While no data changes, a checkpoint is still taken this often, to show that the backup is current. */
  readonly heartbeatMs: number;
}

export const DEFAULT_SCHEDULE: ScheduleConfig = {
  periodMs: { base: 86_400_000, d2: 3_600_000, d1: 300_000, d0: 10_000 },
  turnMs: 3000,
  heartbeatMs: 300_000,
};

/** When the newest checkpoint of each level was taken. */
export type Newest = ReadonlyMap<Level, number>;

export interface Due {
  readonly level: Level;
  /** The number of the current period, counted from 1970 in this level's period length. */
  readonly period: number;
}

/**
 * Returns the level that is due, if any. A level is due if its current period has no checkpoint of that level or a
 * longer level. The longest level is checked first. `announced` has the checkpoint times that members have reported.
 */
export function checkpointDueAt(
  nowMs: number,
  announced: Newest,
  { periodMs }: ScheduleConfig,
  levels: readonly Level[] = LEVELS,
): Due | undefined {
  const plausibleTimes = new Map([...announced].filter(([, atMs]) => !isFutureDated(atMs, nowMs)));
  // Every delta builds on a base, so a base is due at once if none exists.
  if (!plausibleTimes.has("base") && levels.includes("base"))
    return { level: "base", period: Math.floor(nowMs / periodMs.base) };
  for (const level of levels) {
    const period = Math.floor(nowMs / periodMs[level]);
    // At 10:07, for example, no d1 is due if a d1, a d2 or a base has been taken since 10:05.
    const thisAndLongerLevels = LEVELS.slice(0, LEVELS.indexOf(level) + 1);
    const isCovered = thisAndLongerLevels.some((each) => {
      const takenAtMs = plausibleTimes.get(each);
      return takenAtMs !== undefined && Math.floor(takenAtMs / periodMs[level]) >= period;
    });
    if (!isCovered) return { level, period };
  }
  return undefined;
}
