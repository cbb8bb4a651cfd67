/**
 * Merges the regions' responses about one app into a placement: the regions in which the app runs, with their machines.
 * `plan.ts` has decided which regions to ask. A region is the authority on its own apps, so if it says that it lacks
 * the app, it is left out whatever the index says. An unreachable region is reported as missing, and is shown as last
 * known or as the index has it, with its age. It does not affect the other regions. The result is `absent` only if
 * every region that could have the app has responded.
 */
import type { Now } from "@patina/base";
import {
  type Contact,
  truncateMachines,
  type Endpoint,
  type EndpointRules,
  placesOf,
  type RegionMachines,
  whyOut,
} from "@patina/endpoints";
import type { PlacementClass } from "./fib.js";
import type { Grade } from "./grade.js";
import { AS_MINORITY } from "./near.js";
import type { Ask, Missing, Plan } from "./plan.js";

/** One machine as the region stores it. The router does not read it. */
export type InstanceRow = Readonly<Record<string, unknown>>;

/** What a region says about an app's machines, apart from its rows. */
type RegionDetails = Pick<RegionMachines, "hosts" | "moves" | "out"> & {
  /** The number of machines that a size limit has left out. */
  readonly leftOut?: number;
  /** The rows lack some columns or long values, but have everything that endpoints need. */
  readonly shortened?: true;
  /** The region's age applies only to these workers' writes. Its other machines are current. */
  readonly lateWorkers?: readonly string[];
};

export type RegionAnswer =
  | (RegionDetails & {
      readonly region: string;
      readonly outcome: "here";
      readonly generation: number;
      readonly machines: readonly InstanceRow[];
      /** 0 unless the answer is cached, or `isBehind`. */
      readonly ageMs: number;
      /** The responding agent may lack changes to this app, and no better agent was available. */
      readonly isBehind?: boolean;
      /** Why the region may have further machines, on any worker. */
      readonly lack?: string;
      /** The region holds the write given by `wait`. */
      readonly hasWaited?: boolean;
    })
  | {
      readonly region: string;
      readonly outcome: "not-here";
      readonly generation: number;
      readonly hasWaited?: boolean;
    }
  | { readonly region: string; readonly outcome: "unreachable"; readonly reason: string; readonly last?: LastAnswer };

/**
 * What a region reported before it became unreachable. Its machines are probably still running, because often only the
 * link to it is broken.
 */
export interface LastAnswer extends RegionDetails {
  readonly machines: readonly InstanceRow[];
  readonly ageMs: number;
}

export interface PlacedRegion extends RegionDetails {
  readonly region: string;
  /** The class from the index; undefined if only the region itself reported the app. */
  readonly class?: PlacementClass | undefined;
  readonly grade: Grade;
  readonly ageMs: number;
  /** Whether this comes from the region's current response, from a cached response, or from the index alone. */
  readonly source: "region" | "kept" | "index";
  /** Empty for a region known only from the index. For an unreachable region, these are its last known machines. */
  readonly instances: readonly InstanceRow[];
  /** Missing for a live region. */
  readonly contact?: Contact;
  /** Fewer than half of the region's agents are left. See `AS_MINORITY`. */
  readonly minority?: true;
  /**
   * The regions that rank before this one although they are farther away. This region's size then decides how widely
   * its traffic is spread over them.
   */
  readonly nearerThan?: readonly string[];
  /** A remark about this part of the answer. */
  readonly note?: string;
}

export interface Placement {
  readonly app: string;
  readonly result: "found" | "absent" | "unknown";
  /** True when every region that could have the app has answered with all its machines, or is known not to have it. */
  readonly complete: boolean;
  /** Regions that answered come first, each group in the plan's order. */
  readonly regions: readonly PlacedRegion[];
  /** Regions that did not answer, with the reason. `regions` may show them as well, from the index. */
  readonly missing: readonly Missing[];
  /** With `wait`: whether a region that holds the write has answered. Until then the placement is incomplete. */
  readonly hasWaited?: boolean;
  /**
   * Where to connect. Undefined if no region has reported its machines, because an empty list means that none is
   * running.
   */
  readonly endpoints?: readonly Endpoint[];
}

/**
 * The index lists an app for a region that does not have it. The router tells the region's publisher, which repairs the
 * index.
 */
export interface Correction {
  readonly app: string;
  readonly region: string;
  readonly generation: number;
}

const SHORTENED = "its rows are too large to be sent in full";
const BEHIND = "its agents are still catching up";

/** One region's contribution to a placement. It can be both listed and missing, or neither. */
type Part = { readonly placed?: PlacedRegion; readonly missing?: Missing };

/** Whether the region has sent all its machines, each with all its values. */
export function isWhole({ leftOut, shortened }: PlacedRegion): boolean {
  return leftOut === undefined && shortened === undefined;
}

/** Truncates the region to `max` machines, and keeps the healthy ones first. */
export function withAtMost(placed: PlacedRegion, max: number, rules: EndpointRules): PlacedRegion {
  const instances = truncateMachines(placed, max, rules);
  const leftOut = (placed.leftOut ?? 0) + placed.instances.length - instances.length;
  return instances === placed.instances ? placed : { ...placed, instances, leftOut };
}

/**
 * Whether to consider the regions for which the index is unreliable. They matter only while no region in `asks` has a
 * healthy machine. As a result, one broken region does not make every list in the fleet incomplete, and yet no list is
 * empty and complete while the app may have moved to that region.
 */
export function needsFallback({ asks, endpointRules }: Plan, answers: readonly RegionAnswer[]): boolean {
  const reported = answers.flatMap((answer): RegionMachines[] => {
    if (answer.outcome === "not-here") return [];
    const state = answer.outcome === "unreachable" ? answer.last : answer;
    const { region } = answer;
    return state && asks.some((it) => it.region === region) ? [{ ...state, region, instances: state.machines }] : [];
  });
  const passes = (region: RegionMachines | undefined, row: InstanceRow): boolean =>
    region !== undefined && whyOut(region, row, endpointRules) === undefined;
  // The first row usually settles the question. All rows have to be examined only if machines are moving.
  if (reported.every(({ moves }) => moves === undefined))
    return !reported.some((region) => region.instances.some((row) => passes(region, row)));
  const byName = new Map(reported.map((it) => [it.region, it]));
  return !placesOf(reported).some(({ region, row }) => passes(byName.get(region), row));
}

/** Merges the answers in any order. Answers of regions that were not asked are ignored. */
export function mergeRegions(plan: Plan, answers: readonly RegionAnswer[], now: Now): Placement {
  const answersByRegion = firstByRegion(answers);
  const elapsedMs = Math.max(0, now.monotonicMs - plan.plannedMs);
  const usesFallback = plan.fallback.length + plan.unverified.length > 0 && needsFallback(plan, answers);
  // If the fallback is not needed, its regions are included only if they have reported the app anyway.
  const fallback = usesFallback
    ? plan.fallback
    : plan.fallback.filter((it) => answersByRegion.get(it.region)?.outcome === "here");
  const parts = [
    ...plan.asks.map((ask) => partOf(plan, ask, answersByRegion.get(ask.region), elapsedMs)),
    ...fallback.map((ask) => partOf(plan, ask, answersByRegion.get(ask.region) ?? notAsked(ask), elapsedMs)),
    ...plan.unasked.map(({ ask, note }) => partFromIndex(plan, ask, note, elapsedMs)),
  ];
  const placed = parts.flatMap((part) => part.placed ?? []);
  const regions = [...placed.filter(isFromRegion), ...placed.filter((each) => !isFromRegion(each))];
  const missing = [
    ...parts.flatMap((part) => part.missing ?? []),
    ...plan.missing,
    ...(usesFallback ? plan.unverified : []),
  ];
  const waited = plan.wait === undefined ? {} : { hasWaited: answers.some(hasWaitedFor) };
  const complete = plan.complete && missing.length === 0 && waited.hasWaited !== false && regions.every(isWhole);
  const resultIfEmpty = complete ? "absent" : "unknown";
  const result = regions.length > 0 ? "found" : resultIfEmpty;
  return { app: plan.app, result, complete, regions, missing, ...waited };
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
    // Only a region that the index lists can contradict it, and only with data that no restore has replaced.
    if (ask.reason !== "index" || answer?.outcome !== "not-here" || answer.generation < ask.generation) return [];
    return [{ app: plan.app, region: ask.region, generation: answer.generation }];
  });
}

function partOf(plan: Plan, ask: Ask, answer: RegionAnswer | undefined, elapsedMs: number): Part {
  if (answer === undefined) return partFromIndex(plan, ask, "no answer", elapsedMs);
  if (answer.outcome === "unreachable") {
    return partFromLast(plan, ask, answer) ?? partFromIndex(plan, ask, answer.reason, elapsedMs);
  }
  if (answer.generation < ask.generation) {
    const note = `answered from generation ${answer.generation}, which ${ask.generation} has replaced`;
    return partFromIndex(plan, ask, note, elapsedMs);
  }
  if (answer.outcome === "not-here") return {};
  const { region, machines, ageMs, isBehind = false } = answer;
  if (isBehind && plan.requireLive) return partFromIndex(plan, ask, answer.lack ?? BEHIND, elapsedMs);
  if (ageMs > plan.maxAgeMs) return { missing: { region, reason: `its answer is ${Math.round(ageMs)} ms old` } };
  const reported = { region, class: ask.class, ageMs, ...freshnessOf(ageMs, isBehind), instances: machines };
  const placed = withAtMost(
    { ...reported, ...detailsOf(answer), ...contactOf(ask, plan) },
    plan.instancesMax,
    plan.endpointRules,
  );
  const { instances, leftOut, shortened } = placed;
  if (answer.lack !== undefined)
    return { placed: { ...placed, note: answer.lack }, missing: { region, reason: answer.lack } };
  if (leftOut === undefined) return { placed: shortened === true ? { note: SHORTENED, ...placed } : placed };
  return { placed: { ...placed, note: `the first ${instances.length} of ${instances.length + leftOut} instances` } };
}

function detailsOf({ hosts, moves, out, leftOut = 0, shortened, lateWorkers }: RegionDetails): RegionDetails {
  const cuts = { ...(leftOut > 0 && { leftOut }), ...(shortened && { shortened }) };
  return {
    ...(hosts && { hosts }),
    ...(moves && { moves }),
    ...(out && { out }),
    ...(lateWorkers && { lateWorkers }),
    ...cuts,
  };
}

function contactOf(
  { contact, nearerThan, isMinority }: Ask,
  { endpointRules }: Plan,
): Pick<PlacedRegion, "contact" | "minority" | "nearerThan"> {
  // `nearerThan` matters only if traffic can spill over from this region, and is omitted otherwise.
  const maySpill = contact !== undefined || isMinority === true || endpointRules.spills === true;
  return {
    ...(contact && { contact }),
    ...(isMinority && AS_MINORITY),
    ...(maySpill && nearerThan && { nearerThan }),
  };
}

function freshnessOf(ageMs: number, isBehind: boolean): Pick<PlacedRegion, "grade" | "source" | "note"> {
  if (isBehind) return { grade: "stale", source: "region", note: BEHIND };
  return ageMs === 0 ? { grade: "live", source: "region" } : { grade: "fresh", source: "kept" };
}

/**
 * Uses an unreachable region's last known machines. Returns undefined if there are none, or they are too old for the
 * caller.
 */
function partFromLast(
  plan: Plan,
  ask: Ask,
  { reason, last }: Extract<RegionAnswer, { outcome: "unreachable" }>,
): Part | undefined {
  if (last === undefined || plan.requireLive || last.ageMs > plan.maxAgeMs) return undefined;
  const { region, class: cls, grade } = ask;
  const { machines, ageMs } = last;
  const placed: PlacedRegion = {
    region,
    class: cls,
    grade,
    ageMs,
    source: "kept",
    instances: machines,
    ...detailsOf(last),
    ...contactOf(ask, plan),
    note: reason,
  };
  return { placed, missing: { region, reason } };
}

/** Describes a region that did not respond from its index entry, if the caller accepts that entry's age. */
function partFromIndex(plan: Plan, ask: Ask, note: string, elapsedMs: number): Part {
  const { region, grade } = ask;
  // A probed region has no index entry for the app.
  if (ask.reason === "probe") return { missing: { region, reason: note } };
  const ageMs = Math.ceil(ask.ageMs + elapsedMs);
  if (plan.requireLive) return { missing: { region, reason: `${note}; only live answers were asked for` } };
  if (ageMs > plan.maxAgeMs) {
    return { missing: { region, reason: `${note}; the index received its last update ${Math.round(ageMs)} ms ago` } };
  }
  const placed: PlacedRegion = {
    region,
    class: ask.class,
    grade,
    ageMs,
    source: "index",
    instances: [],
    note,
    ...contactOf(ask, plan),
  };
  return { placed, missing: { region, reason: note } };
}

/** A fallback region counts as missing until it has been asked. */
function notAsked({ region, grade }: Ask): RegionAnswer {
  return { region, outcome: "unreachable", reason: `not asked, and its part of the index is ${grade}` };
}

function hasWaitedFor(answer: RegionAnswer): boolean {
  return answer.outcome !== "unreachable" && answer.hasWaited === true;
}

function isFromRegion({ source }: PlacedRegion): boolean {
  return source !== "index";
}

function firstByRegion(answers: readonly RegionAnswer[]): ReadonlyMap<string, RegionAnswer> {
  const byRegion = new Map<string, RegionAnswer>();
  for (const answer of answers) if (!byRegion.has(answer.region)) byRegion.set(answer.region, answer);
  return byRegion;
}
