/**
 * Merges the regions' responses about one app into a placement: the regions in which the app runs, with their machines.
 * The global index only suggests where to look, and each region is the authority on its own apps.
 *
 * Suppose that the index lists `shop` in `iad` and `fra`, so that the lookup's `Plan` has both in `asks`. If `iad` says
 * that it lacks the app, it is left out. If `fra` is unreachable, it is reported as missing, and is shown as last known
 * or as the index has it, with its age. The result is `absent` only if every region that could have the app responded.
 */
import type { Now } from "@patina/base";
import type { Ask, Plan } from "./lookup-plan.js";
import type { Correction, PlacedRegion, Placement, RegionAnswer } from "./placement.js";
import { contributionFromAnswer, contributionFromIndex } from "./region-contribution.js";
import { hasHealthyMachine, reportedMachines } from "./reported-machines.js";

/** Merges the answers in any order. Answers of regions that were not asked are ignored. */
export function mergeRegions(plan: Plan, answers: readonly RegionAnswer[], now: Now): Placement {
  const { regions, missing } = collectRegions(plan, answers, now);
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

/** Lists the regions that have the app, and those whose answer is missing. An unreachable region can be in both. */
function collectRegions(
  plan: Plan,
  answers: readonly RegionAnswer[],
  now: Now,
): Pick<Placement, "regions" | "missing"> {
  const answersByRegion = firstByRegion(answers);
  const answerTo = ({ region }: Ask): RegionAnswer | undefined => answersByRegion.get(region);
  const elapsedMs = Math.max(0, now.monotonicMs - plan.plannedMs);
  const fallback = fallbackRegions(plan, answers, answerTo);

  const contributions = [
    ...plan.asks.map((ask) => contributionFromAnswer(plan, ask, answerTo(ask), elapsedMs)),
    ...fallback.asks.map((ask) => contributionFromAnswer(plan, ask, answerTo(ask) ?? notAsked(ask), elapsedMs)),
    // The index lists these regions too, but they have no known address, or exceed the limit on requests.
    ...plan.unasked.map(({ ask, note: whyNotAsked }) => contributionFromIndex(plan, ask, whyNotAsked, elapsedMs)),
  ];
  const withApp = contributions.flatMap(({ placed }) => placed ?? []);
  const unanswered = contributions.flatMap(({ missing }) => missing ?? []);
  return {
    regions: [...withApp.filter(hasReportedMachines), ...withApp.filter((region) => !hasReportedMachines(region))],
    missing: [...unanswered, ...plan.missing, ...fallback.unaskable],
  };
}

/**
 * Selects the fallback regions that count for this result. These are regions whose index entries are unreliable, for
 * example because their heartbeat is overdue, so the app may have started there unnoticed.
 */
function fallbackRegions(
  plan: Plan,
  answers: readonly RegionAnswer[],
  answerTo: (ask: Ask) => RegionAnswer | undefined,
): { asks: readonly Ask[]; unaskable: Plan["missing"] } {
  const { fallback: asks, unverified: unaskable } = plan;
  if (asks.length + unaskable.length > 0 && needsFallback(plan, answers)) return { asks, unaskable };
  // The fallback is not needed, but a region that has reported the app anyway is still shown.
  return { asks: asks.filter((ask) => answerTo(ask)?.outcome === "here"), unaskable: [] };
}

/**
 * The fallback regions are needed only until a healthy machine is found elsewhere. Always requiring them would let one
 * broken region make every result incomplete. Never requiring them would hide an app that has moved there.
 */
export function needsFallback({ asks, endpointRules }: Plan, answers: readonly RegionAnswer[]): boolean {
  return !hasHealthyMachine(reportedMachines(asks, answers), endpointRules);
}

/** A fallback region counts as missing until it has been asked. */
function notAsked({ region, grade }: Ask): RegionAnswer {
  return { region, outcome: "unreachable", reason: `not asked, and its part of the index is ${grade}` };
}

function includesAwaitedWrite(answer: RegionAnswer): boolean {
  return answer.outcome !== "unreachable" && answer.hasWaited === true;
}

function hasReportedMachines({ source }: PlacedRegion): boolean {
  return source !== "index";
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
