/**
 * Merges the regions' responses about one app into a placement: the regions in which the app runs, with their machines.
 * The global index only suggests where to look, and each region is the authority on its own apps.
 *
 * Suppose that the index lists `shop` in `iad` and `fra`, so that the lookup's `Plan` has both in `asks`. If `iad` says
 * that it lacks the app, it is left out. If `fra` is unreachable, it is reported as missing, and is shown as last known
 * or as the index has it, with its age. The result is `absent` only if every region that could have the app responded.
 */
import type { Now } from "@patina/base";
import { collectRegions } from "./collect-regions.js";
import type { Plan } from "./lookup-plan.js";
import type { Correction, PlacedRegion, Placement, RegionAnswer } from "./placement.js";
import { hasHealthyMachine, reportedMachines } from "./reported-machines.js";

/** Merges the answers in any order. Answers of regions that were not asked are ignored. */
export function mergeRegions(plan: Plan, answers: readonly RegionAnswer[], now: Now): Placement {
  const isFallbackNeeded = hasFallbackRegions(plan) && needsFallback(plan, answers);
  const { regions, missing } = collectRegions(plan, firstByRegion(answers), isFallbackNeeded, now);

  // For read-your-writes, a client can name a write in `wait`. One of the regions must then confirm that it has it.
  const awaitsWrite = plan.wait !== undefined;
  const lacksAwaitedWrite = awaitsWrite && !answers.some(includesAwaitedWrite);
  const coversAllRegions = plan.complete && missing.length === 0;
  const complete = coversAllRegions && !lacksAwaitedWrite && regions.every(isWhole);
  const resultIfEmpty = complete ? "absent" : "unknown";
  const result = regions.length > 0 ? "found" : resultIfEmpty;
  const placement: Placement = { app: plan.app, result, complete, regions, missing };
  return awaitsWrite ? { ...placement, hasWaited: !lacksAwaitedWrite } : placement;
}

/**
 * The plan's fallback regions are those where the app may have started unnoticed by the index, for example because
 * their heartbeat is overdue. They are needed only until a healthy machine is found elsewhere. Always requiring them
 * would let one broken region make every result incomplete, and never doing so would hide an app that has moved there.
 */
export function needsFallback({ asks, endpointRules }: Plan, answers: readonly RegionAnswer[]): boolean {
  return !hasHealthyMachine(reportedMachines(asks, answers), endpointRules);
}

function hasFallbackRegions({ fallback: canBeAsked, unverified: cannotBeAsked }: Plan): boolean {
  return canBeAsked.length + cannotBeAsked.length > 0;
}

function includesAwaitedWrite(answer: RegionAnswer): boolean {
  return answer.outcome !== "unreachable" && answer.hasWaited === true;
}

function firstByRegion(answers: readonly RegionAnswer[]): ReadonlyMap<string, RegionAnswer> {
  const byRegion = new Map<string, RegionAnswer>();
  for (const answer of answers) if (!byRegion.has(answer.region)) byRegion.set(answer.region, answer);
  return byRegion;
}

/** Whether the region has sent all its machines, each with all its values. */
export function isWhole({ leftOut, shortened }: PlacedRegion): boolean {
  return leftOut === undefined && shortened === undefined;
}

/**
 * Whether two complete placements for the same request are equal. Rows are compared by identity, which is fast, because
 * a region's rows remain the same objects until it sends new ones. A false result therefore does not prove a change.
 */
export function isUnchanged(before: Placement, after: Placement): boolean {
  if (!before.complete || !after.complete || before.regions.length !== after.regions.length) return false;
  return before.regions.every((placed, at) => {
    const other = after.regions[at] ?? placed;
    const fields = Object.keys(placed) as (keyof PlacedRegion)[];
    return fields.length === Object.keys(other).length && fields.every((it) => placed[it] === other[it]);
  });
}

/** The index entries that their regions have contradicted, in the plan's order. */
export function correctionsOf(plan: Plan, answers: readonly RegionAnswer[]): Correction[] {
  const answersByRegion = firstByRegion(answers);
  return plan.asks.flatMap((ask) => {
    const answer = answersByRegion.get(ask.region);
    const isListedInIndex = ask.reason === "index";
    if (!isListedInIndex || answer?.outcome !== "not-here") return [];
    // A region's `generation` increases whenever it is restored from a backup.
    const predatesRestore = answer.generation < ask.generation;
    return predatesRestore ? [] : [{ app: plan.app, region: ask.region, generation: answer.generation }];
  });
}
