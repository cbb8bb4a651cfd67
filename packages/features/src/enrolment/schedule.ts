/** How long an enrolled host's certificate lasts, and when the host asks a signer. */
import type { Validity } from "@patina/security";

const DAY_MS = 86_400_000;
const LIFE_MS = 30 * DAY_MS;
/** So all signers may be down for twenty days. */
const RENEW_AFTER_MS = 10 * DAY_MS;
/** A renewal that is this late shows as a fault. */
const OVERDUE_MS = DAY_MS;
/** Members whose clocks are behind accept a new certificate at once. */
const BACKDATED_MS = 300_000;

/** Hosts ask far more often than they need certificates, so that they follow a rotation of the keys soon. */
const PAUSE_MIN_MS = 30_000;
/** The signers of a region together get about one request in this time. */
const PAUSE_PER_MEMBER_MS = 500;
const PAUSE_MAX_MS = 3_600_000;

export function validityAt(nowMs: number, authorityEndMs: number): Validity {
  return { fromMs: nowMs - BACKDATED_MS, untilMs: Math.min(nowMs + LIFE_MS, authorityEndMs) };
}

export function isDue(validFromMs: number, nowMs: number): boolean {
  return nowMs >= validFromMs + RENEW_AFTER_MS;
}

export function isOverdue(validFromMs: number, nowMs: number): boolean {
  return isDue(validFromMs + OVERDUE_MS, nowMs);
}

export interface Asking {
  /** Unix ms, because a host that was suspended has lost that time of its certificate too. */
  readonly atMs: number;
  readonly pauseMs: number;
}

/** Each failure in a row doubles the pause. `chance`, from 0 to 1, spreads hosts that were started together. */
export function pauseMs(members: number, failures: number, chance: number): number {
  const usualMs = Math.max(PAUSE_MIN_MS, members * PAUSE_PER_MEMBER_MS);
  return Math.min(PAUSE_MAX_MS, usualMs * 2 ** failures) * (0.5 + chance / 2);
}

/** The wait for a signer that has just appeared, so that a whole region does not ask it at once. */
export function spreadMs(members: number, chance: number): number {
  return Math.min(PAUSE_MAX_MS, members * PAUSE_PER_MEMBER_MS) * chance;
}

/** Also true if the clock was set back by more than the pause, which would otherwise last that much longer. */
export function isOver({ atMs, pauseMs: lengthMs }: Asking, nowMs: number): boolean {
  return Math.abs(nowMs - atMs) >= lengthMs;
}
