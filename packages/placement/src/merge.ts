/**
 * Merges the regions' answers to a router's lookup into a placement. Each region appears with the best available data:
 *
 * 1. The region's answer, unless it predates a restore.
 * 2. For an unreachable region, its last cached answer.
 * 3. The index, which names no machines.
 *
 * In cases 2 and 3 the region is also reported as missing, so that the client knows that the result is incomplete. If
 * the data is too old for the client, the region is only reported as missing.
 */
import type { Now } from "@patina/base";
import {
  type EndpointRules,
  explainIfUnhealthy,
  locateMachines,
  type RegionMachines,
  truncateMachines,
} from "@patina/endpoints";
import type { Missing, Plan, PlannedRequest } from "./lookup-plan.ts";
import { AS_MINORITY } from "./near.ts";
import {
  type Correction,
  type InstanceRow,
  type LastAnswer,
  listsMachines,
  type PlacedRegion,
  type Placement,
  placementOf,
  type RegionAnswer,
  type RegionDetails,
} from "./placement.ts";

const SHORTENED = "its rows are too large to be sent in full";
const BEHIND = "its agents are still catching up";

/** Merges the answers in any order. Answers of regions that were not asked are ignored. */
export function mergeRegions(plan: Plan, answers: readonly RegionAnswer[], now: Now): Placement {
  // A "fallback" region may run the app without the index knowing, for example because its heartbeat is overdue. If its
  // answer were always required, one broken region would make every result incomplete. If its answer were never
  // required, an app that has moved there would be overlooked. So require it only if no healthy machine was found.
  const isFallbackNeeded = plan.fallback.length + plan.unverified.length > 0 && needsFallback(plan, answers);
  const { regions, missing } = collectRegions(plan, firstByRegion(answers), isFallbackNeeded, now);

  const awaitsWrite = plan.wait !== undefined;
  const lacksAwaitedWrite = awaitsWrite && !answers.some(includesAwaitedWrite);
  const placement = placementOf(plan.app, regions, missing, plan.complete && !lacksAwaitedWrite);
  return awaitsWrite ? { ...placement, hasWaited: !lacksAwaitedWrite } : placement;
}

/** A local app always needs the second round, because its machines serve no other region's clients. */
export function needsFallback(plan: Plan, answers: readonly RegionAnswer[]): boolean {
  return plan.isLocal === true || lacksHealthyMachine(plan, answers);
}

/** True if none of the regions in `asks` has reported a healthy machine. */
export function lacksHealthyMachine({ asks, endpointRules }: Plan, answers: readonly RegionAnswer[]): boolean {
  return !hasHealthyMachine(reportedMachines(asks, answers), endpointRules);
}

function includesAwaitedWrite(answer: RegionAnswer): boolean {
  return answer.outcome !== "unreachable" && answer.hasWaited === true;
}

function firstByRegion(answers: readonly RegionAnswer[]): ReadonlyMap<string, RegionAnswer> {
  const byRegion = new Map<string, RegionAnswer>();
  for (const answer of answers) if (!byRegion.has(answer.region)) byRegion.set(answer.region, answer);
  return byRegion;
}

/** The machines of the regions in `asks`. An unreachable region counts with its last known machines. */
function reportedMachines(asks: Plan["asks"], answers: readonly RegionAnswer[]): RegionMachines[] {
  return answers.flatMap((answer): RegionMachines[] => {
    if (answer.outcome === "not-here") return [];
    const state = answer.outcome === "unreachable" ? answer.last : answer;
    const { region } = answer;
    if (!state || !asks.some((ask) => ask.region === region)) return [];
    return [{ ...state, region, instances: state.machines }];
  });
}

function hasHealthyMachine(reported: RegionMachines[], endpointRules: Plan["endpointRules"]): boolean {
  const isHealthy = (region: RegionMachines | undefined, row: InstanceRow): boolean =>
    region !== undefined && explainIfUnhealthy(region, row, endpointRules) === undefined;
  // Unless machines are moving between regions, the search can stop at the first healthy row.
  if (reported.every(({ moves }) => moves === undefined))
    return reported.some((region) => region.instances.some((row) => isHealthy(region, row)));
  // A moving machine can have a row in two regions. `locateMachines` examines all rows, and picks the one that counts.
  const byName = new Map(reported.map((it) => [it.region, it]));
  return locateMachines(reported).some(({ region, row }) => isHealthy(byName.get(region), row));
}

function collectRegions(
  plan: Plan,
  answers: ReadonlyMap<string, RegionAnswer>,
  needsSecondRound: boolean,
  now: Now,
): Pick<Placement, "regions" | "missing"> {
  const elapsedMs = Math.max(0, now.monotonicMs - plan.plannedMs);

  const firstRound = plan.asks.map((ask) => contributionFromAnswer(plan, ask, answers.get(ask.region), elapsedMs));

  // If the second round is not needed, include only its regions that have answered anyway, and have the app (`here`).
  const secondRound = plan.fallback
    .filter((ask) => needsSecondRound || answers.get(ask.region)?.outcome === "here")
    .map((ask) => contributionFromAnswer(plan, ask, answers.get(ask.region) ?? pendingAnswer(ask), elapsedMs));

  const skippedInSecondRound = needsSecondRound ? plan.unverified : [];
  const fromIndex = plan.unasked.map(({ ask, note }) => contributionFromIndex(plan, ask, note, elapsedMs));

  const contributions = [...firstRound, ...secondRound, ...fromIndex];
  const withApp = contributions.flatMap(({ placed }) => placed ?? []);
  const unanswered = contributions.flatMap(({ missing }) => missing ?? []);
  return {
    regions: [...withApp.filter(listsMachines), ...withApp.filter((region) => !listsMachines(region))],
    missing: [...unanswered, ...plan.missing, ...skippedInSecondRound],
  };
}

/** Returns a stand-in answer for a second-round region that has not been asked, so that it counts as missing. */
function pendingAnswer({ region, grade }: PlannedRequest): RegionAnswer {
  return { region, outcome: "unreachable", reason: `not asked, and its part of the index is ${grade}` };
}

/** A region's entries in the result: as having the app (`placed`), as `missing`, as both or as neither. */
type Contribution = { readonly placed?: PlacedRegion; readonly missing?: Missing };

function contributionFromAnswer(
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

function contributionFromMachines(
  plan: Plan,
  ask: PlannedRequest,
  answer: AnswerWithMachines,
  elapsedMs: number,
): Contribution {
  const { region, ageMs, isBehind = false, lack } = answer;
  if (isBehind && plan.requireLive) return contributionFromIndex(plan, ask, lack ?? BEHIND, elapsedMs);
  if (ageMs > plan.maxAgeMs) return { missing: { region, reason: `its answer is ${Math.round(ageMs)} ms old` } };
  const placed = withAtMostMachines(entryFromAnswer(plan, ask, answer), plan.instancesMax, plan.endpointRules);
  if (lack === undefined) return { placed: withTruncationNote(placed) };
  // The region may have further machines, so it is reported as missing too.
  return { placed: { ...placed, note: lack }, missing: { region, reason: lack } };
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
function contributionFromIndex(plan: Plan, ask: PlannedRequest, note: string, elapsedMs: number): Contribution {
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
  if (shortened === true) return { ...placed, note: placed.note ?? SHORTENED };
  return placed;
}

type AnswerWithMachines = Extract<RegionAnswer, { outcome: "here" }>;

function entryFromAnswer(plan: Plan, ask: PlannedRequest, answer: AnswerWithMachines): PlacedRegion {
  const { region, machines, ageMs, isBehind = false } = answer;
  return {
    region,
    class: ask.class,
    ageMs,
    ...freshnessFields(ageMs, isBehind),
    instances: machines,
    ...presentDetails(answer),
    ...failoverFields(ask, plan),
  };
}

function entryFromCache(plan: Plan, ask: PlannedRequest, last: LastAnswer, note: string): PlacedRegion {
  return {
    region: ask.region,
    class: ask.class,
    grade: ask.grade,
    ageMs: last.ageMs,
    source: "kept",
    instances: last.machines,
    ...presentDetails(last),
    ...failoverFields(ask, plan),
    note,
  };
}

function entryFromIndex(plan: Plan, ask: PlannedRequest, ageMs: number, note: string): PlacedRegion {
  const { region, grade } = ask;
  return { region, class: ask.class, grade, ageMs, source: "index", instances: [], note, ...failoverFields(ask, plan) };
}

/** An agent that is behind gives a stale answer. Otherwise, age 0 is live, and any older answer counts as cached. */
function freshnessFields(ageMs: number, isBehind: boolean): Pick<PlacedRegion, "grade" | "source" | "note"> {
  if (isBehind) return { grade: "stale", source: "region", note: BEHIND };
  return ageMs === 0 ? { grade: "live", source: "region" } : { grade: "fresh", source: "kept" };
}

/** Copies the optional fields that are set, so that the result has no undefined keys. */
function presentDetails({ hosts, moves, out, leftOut = 0, shortened, lateWorkers }: RegionDetails): RegionDetails {
  return {
    ...(hosts && { hosts }),
    ...(moves && { moves }),
    ...(out && { out }),
    ...(lateWorkers && { lateWorkers }),
    ...(leftOut > 0 && { leftOut }),
    ...(shortened && { shortened }),
  };
}

/** Flags a region that is in trouble, so that agents move traffic away from it. */
function failoverFields(
  { contact, nearerThan, isMinority }: PlannedRequest,
  { endpointRules }: Plan,
): Pick<PlacedRegion, "contact" | "minority" | "nearerThan"> {
  const isInTrouble = contact !== undefined || isMinority === true;
  // With `spills`, the operator also lets traffic leave a region that merely has few healthy machines.
  const mayLoseTraffic = isInTrouble || endpointRules.spills === true;
  return {
    ...(contact && { contact }),
    ...(isMinority && AS_MINORITY),
    ...(mayLoseTraffic && nearerThan && { nearerThan }),
  };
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
    const predatesRestore = answer.generation < ask.generation;
    return predatesRestore ? [] : [{ app: plan.app, region: ask.region, generation: answer.generation }];
  });
}
