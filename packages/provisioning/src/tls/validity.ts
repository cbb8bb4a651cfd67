/**
 * Defines the default lifetimes of CA and member certificates. It also computes the validity period that is written
 * into each new certificate.
 */
import type { Validity } from "@patina/security";

export const AUTHORITY_DAYS = 3650;
/** Member certificates last as long as their CA, because a host is shut out by revocation rather than by expiry. */
export const MEMBER_DAYS = 3650;
export const DAY_MS = 86_400_000;
/** Certificates start this much earlier, so that a member whose clock is behind accepts them at once. */
const BACKDATED_MS = 300_000;

/** Returns a validity period that ends `days` from now. A negative number gives an expired certificate. */
export function validFor(days: number, nowMs: number): Validity {
  const untilMs = nowMs + days * DAY_MS;
  return { fromMs: Math.min(nowMs, untilMs) - BACKDATED_MS, untilMs };
}
