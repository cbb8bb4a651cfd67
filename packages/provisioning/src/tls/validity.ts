/** How long certificates are valid. */
import type { Validity } from "@patina/security";

export const AUTHORITY_DAYS = 3650;
/** A revocation ends a member, so its certificate need not end before its authority. */
export const MEMBER_DAYS = 3650;
export const DAY_MS = 86_400_000;
/** Certificates start this much earlier, so that a member whose clock is behind accepts them at once. */
const BACKDATED_MS = 300_000;

/** Valid from now for so many days. A negative number gives an expired certificate. */
export function validFor(days: number, nowMs: number): Validity {
  const untilMs = nowMs + days * DAY_MS;
  return { fromMs: Math.min(nowMs, untilMs) - BACKDATED_MS, untilMs };
}
