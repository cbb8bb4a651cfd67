/**
 * Decides whether a received record about a member may replace the one in this node's member list (the roster).
 *
 * Normally the greater record wins. Records are ordered first by `boot`, which is the Unix time in ms at which the
 * member's process started, and then by `incarnation`, which the member raises to refute a claim that it is dead.
 * This file has the exceptions to that order.
 */
import type { Now } from "@patina/base";
import type { MembershipConfig } from "./config.ts";
import { compareMembers, isGone, type Member } from "./member.ts";

/** A record is first-hand if it comes from the member itself, or if this node's own probe supports it. */
export type RecordSource = "first-hand" | "third-party";

export type RecordVerdict =
  | "replaces"
  /** The roster has the same record. */
  | "duplicate"
  /** The roster has a greater record. */
  | "stale"
  /** Only a third party says that a dead or departed process is back. The member has to respond to a probe first. */
  | "unverified";

/**
 * Rejects a boot number from the future, and a large jump of the incarnation, because the member could never refute
 * such a record. `stored` is the roster's record of the same member, if it has one.
 */
export function isPlausibleRecord(
  offered: Member,
  stored: Member | undefined,
  config: MembershipConfig,
  now: Now,
): boolean {
  // A boot number that was accepted once stays valid if our clock is set back. Otherwise that member could never be
  // declared dead.
  const isNewBoot = offered.boot > (stored?.boot ?? 0);
  if (isNewBoot && hasFutureBoot(offered, config, now)) return false;
  // Each boot counts its incarnations from 0.
  const storedIncarnation = stored?.boot === offered.boot ? stored.incarnation : 0;
  return offered.incarnation - storedIncarnation <= config.incarnationJumpMax;
}

/** Compares a plausible record with the roster's record of the same member. */
export function judgeRecord(
  offered: Member,
  stored: Member,
  source: RecordSource,
  config: MembershipConfig,
  now: Now,
): RecordVerdict {
  const order = compareMembers(offered, stored);
  if (order === 0) return "duplicate";

  if (order < 0) {
    // A member that finds its boot number in the future restarts with a lower one, which must be able to win.
    const correctsFutureBoot = hasFutureBoot(stored, config, now) && !hasFutureBoot(offered, config, now);
    return source === "first-hand" && correctsFutureBoot ? "replaces" : "stale";
  }

  const isRevival = isGone(stored) && !isGone(offered);
  const revivesSameProcess = isRevival && offered.boot === stored.boot;
  return source === "third-party" && revivesSameProcess ? "unverified" : "replaces";
}

function hasFutureBoot({ boot }: Member, { bootAheadMs }: MembershipConfig, { wallMs }: Now): boolean {
  return boot > wallMs + bootAheadMs;
}
