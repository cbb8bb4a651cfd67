/**
 * To look up the app `web`, a router asks regions for their machines. The first round goes to those where the global
 * index lists `web` (`plan.asks`). If they have no healthy machine, a second round goes to those where the index may be
 * outdated (`plan.fallback`).
 *
 * This file turns the answers into the result's two lists: the `regions` that have the app, and the regions whose
 * answer is `missing`. An unreachable region is in both lists if a cache or the index shows that it has the app.
 */
import type { Now } from "@patina/base";
import type { PlannedRequest, Plan } from "./lookup-plan.js";
import type { PlacedRegion, Placement, RegionAnswer } from "./placement.js";
import { contributionFromAnswer, contributionFromIndex } from "./region-contribution.js";

/** `answers` is keyed by region. `needsSecondRound` is true if the first round has found no healthy machine. */
export function collectRegions(
  plan: Plan,
  answers: ReadonlyMap<string, RegionAnswer>,
  needsSecondRound: boolean,
  now: Now,
): Pick<Placement, "regions" | "missing"> {
  const elapsedMs = Math.max(0, now.monotonicMs - plan.plannedMs);

  // Each region yields a "contribution": an entry for `regions` (`placed`), an entry for `missing`, both or neither.
  const firstRound = plan.asks.map((ask) => contributionFromAnswer(plan, ask, answers.get(ask.region), elapsedMs));

  // If the second round is not needed, include only its regions that have answered anyway, and have the app (`here`).
  const secondRound = plan.fallback
    .filter((ask) => needsSecondRound || answers.get(ask.region)?.outcome === "here")
    .map((ask) => contributionFromAnswer(plan, ask, answers.get(ask.region) ?? pendingAnswer(ask), elapsedMs));

  // The plan skips a region that has no known address, or exceeds the limit on requests. A region that was skipped in
  // the second round is missing only if the second round is needed.
  const skippedInSecondRound = needsSecondRound ? plan.unverified : [];
  // If the index lists the app in a skipped region, show that region without its machines.
  const fromIndex = plan.unasked.map(({ ask, note: reason }) => contributionFromIndex(plan, ask, reason, elapsedMs));

  const contributions = [...firstRound, ...secondRound, ...fromIndex];
  const withApp = contributions.flatMap(({ placed }) => placed ?? []);
  const unanswered = contributions.flatMap(({ missing }) => missing ?? []);
  return {
    // The regions that are known only from the index come last.
    regions: [...withApp.filter(hasReportedMachines), ...withApp.filter((region) => !hasReportedMachines(region))],
    // `plan.missing` has the regions that were known to be missing before any request, such as a misspelt region.
    missing: [...unanswered, ...plan.missing, ...skippedInSecondRound],
  };
}

/** Returns a stand-in answer for a second-round region that has not been asked, so that it counts as missing. */
function pendingAnswer({ region, grade }: PlannedRequest): RegionAnswer {
  return { region, outcome: "unreachable", reason: `not asked, and its part of the index is ${grade}` };
}

function hasReportedMachines({ source }: PlacedRegion): boolean {
  return source !== "index";
}
