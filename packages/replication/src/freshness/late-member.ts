/**
 * Decides whether one member's writes are late in reaching this replica.
 *
 * In rounds of about a second, the member is asked for the number of its latest transaction. Once that transaction has
 * arrived here, there is _proof_ that the replica was current. The member's `Watermark` has the time of the last proof
 * (`currentAtMs`).
 */
import type { Watermark } from "./watermark.js";

/** A member is late once its proof is this many rounds overdue: 1.5 s, if a round lasts one second. */
export const LATE_AFTER_ROUNDS = 1.5;

export interface Circumstances {
  readonly nowMs: number;
  readonly roundLengthMs: number;
  /** Whether the local database cannot be written. */
  readonly refusesWrites: boolean;
  /** Whether the whole replica already counts as out of date. */
  readonly isReplicaStale: boolean;
}

export function isLate(watermark: Watermark, { nowMs, roundLengthMs, refusesWrites }: Circumstances): boolean {
  // Before its first proof, a member is normally assumed to be on time. A replica that cannot write does not assume so.
  if (refusesWrites && watermark.currentAtMs === undefined) return true;
  return watermark.overdueMs(nowMs, roundLengthMs) >= LATE_AFTER_ROUNDS * roundLengthMs;
}

/**
 * Whether a third member has offered the missing transaction, and there has been time to fetch it from there. If so,
 * the fault lies with this replica rather than with the late member.
 */
export function couldHaveFetchedElsewhere({ offeredSinceMs }: Watermark, circumstances: Circumstances): boolean {
  const { nowMs, roundLengthMs, isReplicaStale } = circumstances;
  if (offeredSinceMs === undefined) return false;
  // Fetching may take half a round. A replica that is already stale gets no such grace, or it would count as current
  // the instant that a network partition heals.
  const halfRoundMs = LATE_AFTER_ROUNDS * roundLengthMs - roundLengthMs;
  const graceMs = isReplicaStale ? 0 : halfRoundMs;
  return nowMs - offeredSinceMs >= graceMs;
}
