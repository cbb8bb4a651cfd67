/**
 * Applies a retention policy: it decides which checkpoints pruning keeps or deletes, and gives a reason for each. The
 * decision depends only on the arguments, and reads neither the store nor a clock.
 *
 * Ages are measured from the newest checkpoint rather than from now, so that nothing expires while no checkpoint can be
 * taken. Only bases (full checkpoints) that have passed a test restore count towards the policy, because an untested
 * base may not be restorable. Everything that a kept checkpoint depends on is kept too.
 *
 * The other checkpoints are deltas, which build on a parent. From the longest interval to the shortest, the levels are
 * `base` (daily), `d2` (hourly), `d1` (every 5 minutes) and `d0` (every 10 seconds).
 */
import { isFutureDated } from "../manifest/future-dated.ts";
import { type IdParts, LEVELS } from "../manifest/keys.ts";
import { MANUAL_BASES_MAX, type RetentionPolicy } from "./policy.ts";

/** A checkpoint in the store, and the parent that it applies to. */
export interface StoredCheckpoint extends IdParts {
  readonly id: string;
  readonly parent: string | null;
  readonly isManual?: boolean;
}

export interface RetentionFacts {
  /** All checkpoints in the store, in any order. */
  readonly stored: readonly StoredCheckpoint[];
  /** Bases that passed a test restore. */
  readonly verified: ReadonlySet<string>;
  /** Checkpoints that are needed now, by id, with the reason. */
  readonly pinned: ReadonlyMap<string, string>;
  /** The current time, by the store's clock. */
  readonly nowMs: number;
}

export interface Verdict {
  readonly id: string;
  readonly why: string;
}

export interface Retention {
  /** The time of the newest checkpoint, from which ages are measured. */
  readonly asOfMs: number;
  readonly keep: readonly Verdict[];
  /** The checkpoints to delete, newest first. */
  readonly go: readonly Verdict[];
}

const DAY_MS = 86_400_000;
/** Weeks begin on Monday, but 1 January 1970 was a Thursday. */
const FIRST_MONDAY_MS = 4 * DAY_MS;

/** Marks a checkpoint to be kept. The first reason for a checkpoint wins, and an undefined id is ignored. */
type Keep = (id: string | undefined, why: string) => void;

export function decideRetention(facts: RetentionFacts, policy: RetentionPolicy): Retention {
  const allNewestFirst = facts.stored.toSorted(oldestFirst).reverse();
  const futureDated = allNewestFirst.filter(({ takenAtMs }) => isFutureDated(takenAtMs, facts.nowMs));
  const newestFirst = allNewestFirst.filter((it) => !futureDated.includes(it));
  // `isFutureDated` tolerates small clock differences, but ages must never be measured from a time after now.
  const asOfMs = Math.max(0, ...newestFirst.map((it) => it.takenAtMs).filter((at) => at <= facts.nowMs));
  const reasonsToKeep = new Map<string, string>();
  const keep: Keep = (id, why) => {
    if (id !== undefined && !reasonsToKeep.has(id)) reasonsToKeep.set(id, why);
  };
  for (const [id, why] of facts.pinned) keep(id, why);
  for (const { id } of futureDated) keep(id, "dated in the future, so its age is unknown");
  keepNewest(newestFirst, keep);
  keepBases(newestFirst, facts.verified, policy, keep);
  const recentManual = newestFirst.filter((it) => it.isManual === true && asOfMs - it.takenAtMs <= policy.manualMs);
  for (const { id } of recentManual.slice(0, MANUAL_BASES_MAX)) keep(id, "a manual base within its retention period");
  for (const { id, level, takenAtMs } of newestFirst) {
    if (level !== "base" && asOfMs - takenAtMs <= policy.deltaMs[level])
      keep(id, `a ${level} within its retention period`);
  }
  keepAncestors(facts.stored, reasonsToKeep);
  const kept: Verdict[] = [];
  const deleted: Verdict[] = [];
  for (const { id, level } of allNewestFirst) {
    const reasonToKeep = reasonsToKeep.get(id);
    if (reasonToKeep === undefined) deleted.push({ id, why: reasonToDelete(level, facts, id) });
    else kept.push({ id, why: reasonToKeep });
  }
  return { asOfMs, keep: kept, go: deleted };
}

/**
 * Keeps the checkpoints on which the next deltas will build. For example, the next `d1` builds on the newest `d1`, `d2`
 * or base, whichever is latest. For `d0`, that is the newest checkpoint of all, which a restore also uses.
 */
function keepNewest(newestFirst: readonly StoredCheckpoint[], keep: Keep): void {
  for (const level of LEVELS) {
    const sameOrLongerLevels = LEVELS.slice(0, LEVELS.indexOf(level) + 1);
    keep(newestFirst.find((it) => sameOrLongerLevels.includes(it.level))?.id, `the newest ${level} or longer`);
  }
}

function keepBases(
  newestFirst: readonly StoredCheckpoint[],
  verifiedIds: ReadonlySet<string>,
  policy: RetentionPolicy,
  keep: Keep,
): void {
  const bases = newestFirst.filter(({ level }) => level === "base");
  const verified = bases.filter(({ id }) => verifiedIds.has(id));
  const [newestVerified] = verified;
  keep(newestVerified?.id, "the newest verified base");
  const untestedNewBases = newestVerified === undefined ? bases : bases.slice(0, bases.indexOf(newestVerified));
  for (const { id } of untestedNewBases) keep(id, "newer than any verified base");
  keepNewestPerPeriod(verified, policy.daily, dayOf, "daily", keep);
  keepNewestPerPeriod(verified, policy.weekly, weekOf, "weekly", keep);
  keepNewestPerPeriod(verified, policy.monthly, monthOf, "monthly", keep);
  for (const { id } of verified.slice(0, policy.verifiedMin)) keep(id, `one of ${policy.verifiedMin} verified bases`);
  // The newest verified bases may all date from one day, so keep one from another day as well.
  if (newestVerified !== undefined) {
    const fromAnotherDay = verified.find((it) => dayOf(it) !== dayOf(newestVerified));
    keep(fromAnotherDay?.id, "a verified base of another day");
  }
  if (verified.length >= policy.verifiedMin) return;
  for (const { id } of bases) keep(id, `there are fewer than ${policy.verifiedMin} verified bases`);
}

function keepNewestPerPeriod(
  newestFirst: readonly StoredCheckpoint[],
  periods: number,
  periodOf: (it: StoredCheckpoint) => number,
  why: string,
  keep: Keep,
): void {
  const coveredPeriods = new Set<number>();
  for (const it of newestFirst) {
    if (coveredPeriods.size >= periods) return;
    if (coveredPeriods.has(periodOf(it))) continue;
    coveredPeriods.add(periodOf(it));
    keep(it.id, why);
  }
}

function keepAncestors(stored: readonly StoredCheckpoint[], reasonsToKeep: Map<string, string>): void {
  const byId = new Map(stored.map((it) => [it.id, it]));
  for (const id of [...reasonsToKeep.keys()]) {
    let parent = byId.get(id)?.parent ?? undefined;
    while (parent !== undefined && !reasonsToKeep.has(parent)) {
      reasonsToKeep.set(parent, "a kept checkpoint builds on it");
      parent = byId.get(parent)?.parent ?? undefined;
    }
  }
}

function reasonToDelete(level: StoredCheckpoint["level"], { verified }: RetentionFacts, id: string): string {
  if (level !== "base") return `a ${level} past its retention period`;
  return verified.has(id)
    ? "not needed as a daily, weekly or monthly base"
    : "never verified, and a newer base is verified";
}

/**
 * Sorts by generation (a number that increases with each restore), then by time. Both come from the id, because the
 * store's modification times are not trusted here.
 */
function oldestFirst(a: StoredCheckpoint, b: StoredCheckpoint): number {
  return a.generation - b.generation || a.takenAtMs - b.takenAtMs || (a.id < b.id ? -1 : 1);
}

function dayOf({ takenAtMs }: StoredCheckpoint): number {
  return Math.floor(takenAtMs / DAY_MS);
}

function weekOf({ takenAtMs }: StoredCheckpoint): number {
  return Math.floor((takenAtMs - FIRST_MONDAY_MS) / (7 * DAY_MS));
}

function monthOf({ takenAtMs }: StoredCheckpoint): number {
  const at = new Date(takenAtMs);
  return at.getUTCFullYear() * 12 + at.getUTCMonth();
}
