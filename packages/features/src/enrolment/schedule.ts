/**
 * A host that has enrolled with a join token polls a signer (a worker that issues certificates) for its current
 * certificate and keys. These are the timing rules of both sides: how long a certificate is valid, when the signer
 * replaces it, and how long the host pauses between its requests.
 */
import type { Validity } from "@patina/security";

const DAY_MS = 86_400_000;
const LIFE_MS = 30 * DAY_MS;
/** Certificates are renewed at this age, so that hosts survive twenty days in which all signers are down. */
const RENEW_AFTER_MS = 10 * DAY_MS;
/** A renewal that is this late is reported in `patina status`. */
const OVERDUE_MS = DAY_MS;
/** Certificates are backdated, so that members whose clocks are behind accept them at once. */
const BACKDATED_MS = 300_000;

/** Hosts poll far more often than they need certificates, so that they pick up a key rotation quickly. */
const PAUSE_MIN_MS = 30_000;
/** The pause grows with the region, so that its signers together get about one request in this time. */
const PAUSE_PER_MEMBER_MS = 500;
const PAUSE_MAX_MS = 3_600_000;

export function validityAt(nowMs: number, authorityEndMs: number): Validity {
  return { fromMs: nowMs - BACKDATED_MS, untilMs: Math.min(nowMs + LIFE_MS, authorityEndMs) };
}

export function isRenewalDue(validFromMs: number, nowMs: number): boolean {
  return nowMs >= validFromMs + RENEW_AFTER_MS;
}

export function isRenewalOverdue(validFromMs: number, nowMs: number): boolean {
  return isRenewalDue(validFromMs + OVERDUE_MS, nowMs);
}

export interface RenewalPause {
  /**
   * When the pause began, in Unix ms. It uses the wall clock, because a certificate also ages while its host is
   * suspended.
   */
  readonly atMs: number;
  readonly pauseMs: number;
}

/** Each consecutive failure doubles the pause. `chance` is a random number from 0 to 1 that spreads out the hosts. */
export function pauseMs(members: number, failures: number, chance: number): number {
  const usualMs = Math.max(PAUSE_MIN_MS, members * PAUSE_PER_MEMBER_MS);
  return Math.min(PAUSE_MAX_MS, usualMs * 2 ** failures) * (0.5 + chance / 2);
}

/**
 * A random delay before contacting a signer that has just appeared, so that the whole region does not do so at once.
 */
export function spreadMs(members: number, chance: number): number {
  return Math.min(PAUSE_MAX_MS, members * PAUSE_PER_MEMBER_MS) * chance;
}

/**
 * Whether the pause has elapsed. Also true if the clock was set back by more than the pause, which would prolong it.
 */
export function hasPauseElapsed({ atMs, pauseMs: lengthMs }: RenewalPause, nowMs: number): boolean {
  return Math.abs(nowMs - atMs) >= lengthMs;
}
