/**
 * Builds the result of a router's lookup from the regions' answers: the `regions` that have the app, and those whose
 * answer is `missing`. An unreachable region can be in both lists, if a cache or the global index shows the app there.
 */
import type { Now } from "@patina/base";
import type { Ask, Plan } from "./lookup-plan.js";
import type { PlacedRegion, Placement, RegionAnswer } from "./placement.js";
import { contributionFromAnswer, contributionFromIndex } from "./region-contribution.js";

/** A lookup asks regions in two rounds. `needsSecondRound` means that the first has found no healthy machine. */
export function collectRegions(
  plan: Plan,
  answers: ReadonlyMap<string, RegionAnswer>,
  needsSecondRound: boolean,
  now: Now,
): Pick<Placement, "regions" | "missing"> {
  const elapsedMs = Math.max(0, now.monotonicMs - plan.plannedMs);

  // The first round's requests. Each gives a "contribution": at most one entry for each of the two lists.
  const firstRound = plan.asks.map((ask) => contributionFromAnswer(plan, ask, answers.get(ask.region), elapsedMs));

  // The second round goes to regions where the app may have started without the index knowing. If that round is not
  // needed, such a region counts only if it has reported the app anyway.
  const secondRound = plan.fallback
    .filter((ask) => needsSecondRound || answers.get(ask.region)?.outcome === "here")
    .map((ask) => contributionFromAnswer(plan, ask, answers.get(ask.region) ?? pendingAnswer(ask), elapsedMs));

  // The plan skips regions that have no known address, or exceed the limit on requests. It has two lists of them.
  // `unverified`: the region would have been asked in the second round, so it is missing only if that round is needed.
  const skippedInSecondRound = needsSecondRound ? plan.unverified : [];
  // `unasked`: the index says that the region has the app, so the region is shown, although without its machines.
  const fromIndex = plan.unasked.map(({ ask, note: reason }) => contributionFromIndex(plan, ask, reason, elapsedMs));

  const contributions = [...firstRound, ...secondRound, ...fromIndex];
  const withApp = contributions.flatMap(({ placed }) => placed ?? []);
  const unanswered = contributions.flatMap(({ missing }) => missing ?? []);
  return {
    // The regions that are known only from the index come last.
    regions: [...withApp.filter(hasReportedMachines), ...withApp.filter((region) => !hasReportedMachines(region))],
    // `plan.missing` was known before any request, such as a region whose name the client has misspelt.
    missing: [...unanswered, ...plan.missing, ...skippedInSecondRound],
  };
}

/** A region of the second round counts as missing until it has been asked. */
function pendingAnswer({ region, grade }: Ask): RegionAnswer {
  return { region, outcome: "unreachable", reason: `not asked, and its part of the index is ${grade}` };
}

function hasReportedMachines({ source }: PlacedRegion): boolean {
  return source !== "index";
}
