/**
 * Merges the regions' answers to a router's lookup into a placement: the regions in which the app runs, with their
 * machines. The lookup's `Plan` says which regions were to be asked (`asks`), mainly those that the global index lists
 * for the app. This file also compares two placements, and finds the index entries that the answers disprove.
 */
import type { Now } from "@patina/base";
import { collectRegions } from "./collect-regions.js";
import type { Plan } from "./lookup-plan.js";
import type { Correction, PlacedRegion, Placement, RegionAnswer } from "./placement.js";
import { hasHealthyMachine, reportedMachines } from "./reported-machines.js";

/** Merges the answers in any order. Answers of regions that were not asked are ignored. */
export function mergeRegions(plan: Plan, answers: readonly RegionAnswer[], now: Now): Placement {
  // A "fallback" region may run the app without the index knowing, for example because its heartbeat is overdue. If its
  // answer were always required, one broken region would make every result incomplete. If its answer were never
  // required, an app that has moved there would be overlooked. So require it only if no healthy machine was found.
  const isFallbackNeeded = hasFallbackRegions(plan) && needsFallback(plan, answers);
  // `regions` lists the regions that have the app, and `missing` lists the regions without a usable answer. An
  // unreachable region is in both lists if a cached answer or the index shows that it has the app.
  const { regions, missing } = collectRegions(plan, firstByRegion(answers), isFallbackNeeded, now);

  // For read-your-writes, a client can name a write in `wait`. Some region's answer must then include that write.
  const awaitsWrite = plan.wait !== undefined;
  const lacksAwaitedWrite = awaitsWrite && !answers.some(includesAwaitedWrite);
  // `plan.complete` means that no region outside the plan can have the app.
  const hasEveryPossibleRegionResponded = plan.complete && missing.length === 0;
  // The placement is complete if it lacks no region, no awaited write and no machine data.
  const complete = hasEveryPossibleRegionResponded && !lacksAwaitedWrite && regions.every(hasAllMachineData);
  const resultIfEmpty = complete ? "absent" : "unknown";
  const result = regions.length > 0 ? "found" : resultIfEmpty;
  const placement: Placement = { app: plan.app, result, complete, regions, missing };
  return awaitsWrite ? { ...placement, hasWaited: !lacksAwaitedWrite } : placement;
}

/** True if none of the regions in `asks` has reported a healthy machine. */
export function needsFallback({ asks, endpointRules }: Plan, answers: readonly RegionAnswer[]): boolean {
  return !hasHealthyMachine(reportedMachines(asks, answers), endpointRules);
}

/** Whether the plan has any fallback region, even one that cannot be asked, for example for lack of an address. */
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
export function hasAllMachineData({ leftOut, shortened }: PlacedRegion): boolean {
  return leftOut === undefined && shortened === undefined;
}

/**
 * Whether two placements for the same request are both complete, and equal. A region's rows remain the same objects
 * until the region sends new rows, so a fast comparison by identity is enough. Equal rows that were sent again count as
 * changed.
 */
export function isUnchanged(before: Placement, after: Placement): boolean {
  if (!before.complete || !after.complete || before.regions.length !== after.regions.length) return false;
  return before.regions.every((placed, at) => {
    const other = after.regions[at] ?? placed; // The lengths are equal, so `??` only satisfies the compiler.
    const fields = Object.keys(placed) as (keyof PlacedRegion)[];
    return fields.length === Object.keys(other).length && fields.every((it) => placed[it] === other[it]);
  });
}

/** Finds wrong index entries, in the plan's order: the index lists the app in a region, which answers `not-here`. */
export function correctionsOf(plan: Plan, answers: readonly RegionAnswer[]): Correction[] {
  const answersByRegion = firstByRegion(answers);
  return plan.asks.flatMap((ask) => {
    const answer = answersByRegion.get(ask.region);
    const isListedInIndex = ask.reason === "index";
    if (!isListedInIndex || answer?.outcome !== "not-here") return [];
    // Each restore of a region raises its `generation`. An answer from before a restore cannot disprove the entry.
    const predatesRestore = answer.generation < ask.generation;
    return predatesRestore ? [] : [{ app: plan.app, region: ask.region, generation: answer.generation }];
  });
}
