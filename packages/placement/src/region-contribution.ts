/**
 * Decides how one region appears in the result of a router's lookup. `collectRegions` calls this for each planned
 * request (`ask`), `elapsedMs` after the plan was made. The best available source is used:
 *
 * 1. The region's answer, unless it predates a restore from backup. Each restore increases the region's `generation`.
 * 2. For an unreachable region, its last cached answer.
 * 3. The global index, which only says that the region has the app, and names no machines.
 *
 * In cases 2 and 3 the region is also reported as missing, so that the client knows that the result is incomplete. If
 * the data is too old for the client (`maxAgeMs`, `requireLive`), the region is only reported as missing.
 */
import { truncateMachines, type EndpointRules } from "@patina/endpoints";
import type { PlannedRequest, Missing, Plan } from "./lookup-plan.js";
import type { PlacedRegion, RegionAnswer } from "./placement.js";
import { type AnswerWithMachines, BEHIND, entryFromAnswer, entryFromCache, entryFromIndex } from "./region-entry.js";

const SHORTENED = "its rows are too large to be sent in full";

/** A region's entries in the result: as having the app (`placed`), as `missing`, as both or as neither. */
type Contribution = { readonly placed?: PlacedRegion; readonly missing?: Missing };

export function contributionFromAnswer(
  plan: Plan,
  ask: PlannedRequest,
  answer: RegionAnswer | undefined,
  elapsedMs: number,
): Contribution {
  if (answer === undefined) return contributionFromIndex(plan, ask, "no answer", elapsedMs);
  if (answer.outcome === "unreachable") {
    return contributionFromCache(plan, ask, answer) ?? contributionFromIndex(plan, ask, answer.reason, elapsedMs);
  }
  if (answer.generation < ask.generation) {
    const note = `answered from generation ${answer.generation}, which ${ask.generation} has replaced`;
    return contributionFromIndex(plan, ask, note, elapsedMs);
  }
  if (answer.outcome === "not-here") return {};
  return contributionFromMachines(plan, ask, answer, elapsedMs);
}

/** Returns the contribution of a region that has answered with its machines. */
function contributionFromMachines(
  plan: Plan,
  ask: PlannedRequest,
  answer: AnswerWithMachines,
  elapsedMs: number,
): Contribution {
  const { region, ageMs, isBehind = false, lack: whyIncomplete } = answer;
  // `isBehind` means that the answering agent may lack recent changes, so the answer does not count as live.
  if (isBehind && plan.requireLive) return contributionFromIndex(plan, ask, whyIncomplete ?? BEHIND, elapsedMs);
  if (ageMs > plan.maxAgeMs) return { missing: { region, reason: `its answer is ${Math.round(ageMs)} ms old` } };
  const placed = withAtMostMachines(entryFromAnswer(plan, ask, answer), plan.instancesMax, plan.endpointRules);
  if (whyIncomplete === undefined) return { placed: withTruncationNote(placed) };
  // The region may have further machines, so it is reported as missing too.
  return { placed: { ...placed, note: whyIncomplete }, missing: { region, reason: whyIncomplete } };
}

/**
 * Returns an unreachable region's contribution from its cached answer (`last`). Returns undefined if there is no cached
 * answer, or if that answer is too old for the client.
 */
function contributionFromCache(
  plan: Plan,
  ask: PlannedRequest,
  { reason, last }: Extract<RegionAnswer, { outcome: "unreachable" }>,
): Contribution | undefined {
  if (last === undefined || plan.requireLive || last.ageMs > plan.maxAgeMs) return undefined;
  return { placed: entryFromCache(plan, ask, last, reason), missing: { region: ask.region, reason } };
}

/** Returns a region's contribution from its index entry. `note` says why there is no usable answer. */
export function contributionFromIndex(plan: Plan, ask: PlannedRequest, note: string, elapsedMs: number): Contribution {
  const { region } = ask;
  // A probe asks a region for which the index does not list the app, so there is no entry to fall back on.
  if (ask.reason === "probe") return { missing: { region, reason: note } };
  const ageMs = Math.ceil(ask.ageMs + elapsedMs);
  if (plan.requireLive) return { missing: { region, reason: `${note}; only live answers were asked for` } };
  if (ageMs > plan.maxAgeMs) {
    return { missing: { region, reason: `${note}; the index received its last update ${Math.round(ageMs)} ms ago` } };
  }
  return { placed: entryFromIndex(plan, ask, ageMs, note), missing: { region, reason: note } };
}

/** Prefers to keep healthy machines, and counts the removed machines in `leftOut`. */
export function withAtMostMachines(placed: PlacedRegion, max: number, rules: EndpointRules): PlacedRegion {
  const instances = truncateMachines(placed, max, rules);
  const leftOut = (placed.leftOut ?? 0) + placed.instances.length - instances.length;
  return instances === placed.instances ? placed : { ...placed, instances, leftOut };
}

/** Tells the client if a size limit has removed whole machines (`leftOut`), or some of their values (`shortened`). */
function withTruncationNote(placed: PlacedRegion): PlacedRegion {
  const { instances, leftOut, shortened } = placed;
  if (leftOut !== undefined)
    return { ...placed, note: `the first ${instances.length} of ${instances.length + leftOut} instances` };
  if (shortened === true) return { note: SHORTENED, ...placed }; // An existing note in `placed` takes precedence.
  return placed;
}
