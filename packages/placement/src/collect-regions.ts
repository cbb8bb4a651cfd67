/**
 * Goes through the regions in a lookup's plan, and lists those that have the app (`regions`), and those whose answer is
 * `missing`. An unreachable region can be in both lists, because it is shown as last known or as the index has it. An
 * `Ask` is the planned request to one region.
 */
import type { Now } from "@patina/base";
import type { Ask, Plan } from "./lookup-plan.js";
import type { PlacedRegion, Placement, RegionAnswer } from "./placement.js";
import { contributionFromAnswer, contributionFromIndex } from "./region-contribution.js";

export function collectRegions(
  plan: Plan,
  answers: ReadonlyMap<string, RegionAnswer>,
  isFallbackNeeded: boolean,
  now: Now,
): Pick<Placement, "regions" | "missing"> {
  const elapsedMs = Math.max(0, now.monotonicMs - plan.plannedMs);
  const fromAsked = plan.asks.map((ask) => contributionFromAnswer(plan, ask, answers.get(ask.region), elapsedMs));

  // The app may have started unnoticed in a fallback region. These regions are needed if no other has a healthy
  // machine. Otherwise, only those count that have reported the app anyway.
  const fromFallback = plan.fallback
    .filter((ask) => isFallbackNeeded || answers.get(ask.region)?.outcome === "here")
    .map((ask) => contributionFromAnswer(plan, ask, answers.get(ask.region) ?? notAsked(ask), elapsedMs));
  const fallbackThatCannotBeAsked = isFallbackNeeded ? plan.unverified : [];

  // The index lists these regions too, but they have no known address, or exceed the limit on requests.
  const fromIndex = plan.unasked.map(({ ask, note: reason }) => contributionFromIndex(plan, ask, reason, elapsedMs));

  // Each region contributes at most one entry to each list.
  const contributions = [...fromAsked, ...fromFallback, ...fromIndex];
  const withApp = contributions.flatMap(({ placed }) => placed ?? []);
  const unanswered = contributions.flatMap(({ missing }) => missing ?? []);
  return {
    regions: [...withApp.filter(hasReportedMachines), ...withApp.filter((region) => !hasReportedMachines(region))],
    missing: [...unanswered, ...plan.missing, ...fallbackThatCannotBeAsked],
  };
}

/** A fallback region counts as missing until it has been asked. */
function notAsked({ region, grade }: Ask): RegionAnswer {
  return { region, outcome: "unreachable", reason: `not asked, and its part of the index is ${grade}` };
}

function hasReportedMachines({ source }: PlacedRegion): boolean {
  return source !== "index";
}
