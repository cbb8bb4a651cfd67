/**
 * The write with the later timestamp wins a conflict, so a host that reboots with next year's date could write rows
 * that beat all other writes for a year. A starting agent's timestamps are therefore limited until other agents have
 * confirmed its clock. This file decides where the limit lies, and `TrustedClock` enforces it.
 */
import { hlcToMs, type Now, type TrustedClock } from "@patina/base";
import { hostNow, systemNow } from "@patina/system";
import type { AgentDriver } from "../agent-driver.ts";

/** How far the limit lies after the last known time. The margin is large enough not to affect an ordinary restart. */
const UNCONFIRMED_ADVANCE_MS = 30_000;

/**
 * Sets the limit from the latest time that is known to have passed: the database's last timestamp, or the start of the
 * certificate's validity. A host without other members gets no limit, because nobody could confirm its clock.
 */
export function setInitialLimit(
  clock: TrustedClock,
  database: AgentDriver["database"],
  isJoining: boolean,
  certificateStartMs: number,
): void {
  const lastTimestampMs = hlcToMs(database.highWater());
  const latestPastMs = Math.max(lastTimestampMs, certificateStartMs);
  const hasEvidenceOfTime = latestPastMs > 0;
  if (!hasEvidenceOfTime) return;
  if (isJoining || hasOtherMembers(database)) clock.capTimestampsAt(latestPastMs + UNCONFIRMED_ADVANCE_MS, hostNow());
}

/** After a long downtime, the initial limit is far in the past. The backup store's own clock gives a later one. */
export async function raiseLimitToStoreTime(
  clock: TrustedClock,
  store: { now(): Promise<number> } | undefined,
): Promise<void> {
  if (currentLimitMs() === undefined) return;
  const storeMs = (await store?.now()) ?? 0;
  const limitMs = currentLimitMs(); // A member may have confirmed the clock meanwhile.
  if (limitMs !== undefined && storeMs > limitMs) clock.capTimestampsAt(storeMs, hostNow());
}

export function removeLimitIfOnlyMember(clock: TrustedClock, driver: AgentDriver, host: Now): void {
  const isOnlyMember = !driver.replica.is("joining") && !hasOtherMembers(driver.database);
  if (isOnlyMember) clock.capTimestampsAt(undefined, host);
}

/** Undefined if timestamps are not limited. */
function currentLimitMs(): number | undefined {
  return systemNow().safeWallMs;
}

function hasOtherMembers({ members, owners }: AgentDriver["database"]): boolean {
  return members.roster().some((node) => node !== owners.self.node);
}
