/**
 * The retention policies, which say how long checkpoints are kept. A policy is selected by name, so that all agents and
 * operators apply the same numbers. It has separate rules for deltas and for bases (full checkpoints). A base is
 * verified once it has passed a test restore.
 */
import type { Level } from "../manifest/keys.ts";

export interface RetentionPolicy {
  /**
   * The newest verified base is kept for each of this many days, weeks and months. Periods without a verified base do
   * not count.
   */
  readonly daily: number;
  readonly weekly: number;
  readonly monthly: number;
  /**
   * How long deltas of each level are kept, counted back from the newest checkpoint. Normally, a `d0` delta is taken
   * every 10 seconds, a `d1` every 5 minutes, and a `d2` every hour.
   */
  readonly deltaMs: Readonly<Record<Exclude<Level, "base">, number>>;
  /** How long a manual base, which a user asked for, is kept. This is also counted back from the newest checkpoint. */
  readonly manualMs: number;
  /** The number of verified bases that are kept in any case. */
  readonly verifiedMin: number;
}

const HOUR_MS = 3_600_000;
const VERIFIED_MIN = 3;

/** `manualMs` protects only this many of the newest manual bases, so that a script cannot fill the store with them. */
export const MANUAL_BASES_MAX = 20;

export const RETENTION_POLICIES = {
  /**
   * Keeps a restore point every 10 seconds for 2 days, every 5 minutes for a week, every hour for 2 weeks, every week
   * for 5 weeks, and every month for a year.
   */
  standard: {
    daily: 7,
    weekly: 5,
    monthly: 12,
    deltaMs: { d0: 48 * HOUR_MS, d1: 7 * 24 * HOUR_MS, d2: 14 * 24 * HOUR_MS },
    manualMs: 7 * 24 * HOUR_MS,
    verifiedMin: VERIFIED_MIN,
  },
  /** For data that must be forgotten: nothing older than about a week is kept. */
  short: {
    daily: 5,
    weekly: 0,
    monthly: 0,
    deltaMs: { d0: 24 * HOUR_MS, d1: 48 * HOUR_MS, d2: 4 * 24 * HOUR_MS },
    manualMs: 0,
    verifiedMin: VERIFIED_MIN,
  },
} as const satisfies Readonly<Record<string, RetentionPolicy>>;

export type RetentionName = keyof typeof RETENTION_POLICIES;
