/**
 * Builds an app's endpoint list for one client (the "caller"), with its order, health, weights, traffic shares and
 * completeness. `/endpoints`, `/placement`, watches, DNS and xDS each describe their selection in a `Question`, and
 * only encode the result of `callerList`. As a result, all interfaces give a client the same machines.
 */
import { hash32, type Now } from "@patina/base";
import {
  type Endpoint,
  type EndpointRules,
  hasUnconfirmed,
  canFailOpen,
  type RegionShare,
  sharesOf,
  type SteeredRegion,
  WEIGHTS,
} from "@patina/endpoints";
import { type Candidate, type Candidates, candidatesOf } from "./candidates.js";
import { isUnchanged, mergeRegions, type PlacedRegion, type Placement, type RegionAnswer } from "./merge.js";
import { contactIn, distanceTo, type Location, type Near, nearestFirst } from "./near.js";
import type { Missing, Plan } from "./plan.js";

/** What a caller selects. */
export interface Question {
  /** Where the caller is. A worker defaults to its own region, and a router keeps the placement's order. */
  readonly near?: Near | undefined;
  /** The tags, in lower case, that a machine must all have. */
  readonly tags?: readonly string[];
  /** Only these regions, or only the first one that would get traffic. */
  readonly regions?: readonly string[] | "first" | undefined;
  /** Limits the list to `count` machines. `seed` differs between agents, so that they choose different machines. */
  readonly nearest?: { readonly count: number; readonly seed: string } | undefined;
  /** For callers that use every machine that they get: a lost region is left out instead of coming last. */
  readonly omitsLost?: boolean;
  /** The machines whose data is older than the caller's `max_age`. */
  readonly tooOld?: readonly TooOld[];
}

/** The machines of these workers, or else of the whole region. */
export interface TooOld {
  readonly region: string;
  readonly workers?: readonly string[];
}

/** An app as an agent knows it. */
export interface KnownApp {
  readonly placement: Omit<Placement, "endpoints">;
  /** The agent's map of apps to regions is incomplete, so the app may run in further regions. */
  readonly hasPartialMap?: boolean;
  /**
   * Although its map is incomplete, the worker still has a router's last response about the app, or the fleet has no
   * routers. It therefore knows of no further region to wait for.
   */
  readonly expectsNoOtherRegion?: boolean | undefined;
}

/** What the answering agent knows besides the app. */
export interface Viewpoint {
  readonly rules: EndpointRules;
  /** The known regions and their locations. If omitted, any region name is assumed to be valid. */
  readonly places?: ReadonlyMap<string, Location | undefined>;
  /** Set on a worker, and undefined on a router. */
  readonly ownRegion?: string | undefined;
}

export interface ListedRegion extends RegionShare {
  /** The machines that take the region's traffic whenever it has a share. */
  readonly used: readonly Endpoint[];
  /** Machines that are not used only because the region is lost. */
  readonly lost: readonly Endpoint[];
  /** Started machines that are not used because their worker or registrar is unreachable. */
  readonly silent: readonly Endpoint[];
  /** Machines that are not used only because their worker is unconfirmed. */
  readonly demoted: readonly Endpoint[];
}

export interface CallerList extends Pick<Placement, "app" | "result" | "complete" | "missing"> {
  /** Undefined if the result is `unknown`, since an empty list means that no machine runs. */
  readonly endpoints: readonly Endpoint[] | undefined;
  /** The selected regions that have the app, in the order of `endpoints`. */
  readonly regions: readonly ListedRegion[];
  /**
   * One region gets all traffic, and the machines within each region have equal weights, so endpoints need no `share`.
   */
  readonly isPlain: boolean;
  /** Every selected region that is known to have the app has reported its machines, now or earlier. */
  readonly isTold: boolean;
}

/** Shares are rounded to millionths, as in xDS. */
const SHARE_DIGITS = 6;
/** Stepping by the golden ratio spreads any number of picks evenly over the capacity slots. */
const GOLDEN_STEP = (Math.sqrt(5) - 1) / 2;

export function callerList(known: KnownApp, question: Question, viewpoint: Viewpoint): CallerList {
  const { app, result, complete, missing } = known.placement;
  const { tags = [], nearest } = question;
  const requestedRegions = namedIn(question);
  // With a tag, all regions are evaluated together. Otherwise, a region could fail open to its unreachable former
  // primary although the new primary is healthy elsewhere.
  const candidates = candidatesOf(known.placement.regions, {
    rules: viewpoint.rules,
    among: tags.length === 0 ? requestedRegions : undefined,
    // Tags matter here only for demotion. Omitting them lets callers with different tags share one cached evaluation.
    tags: hasUnconfirmed(known.placement.regions) ? tags : undefined,
    seed: nearest?.seed,
  });
  const regions = withShares(inOrder(known.placement, candidates, question, viewpoint), question, viewpoint.rules);
  const isPlain = regions.filter(({ seats }) => seats > 0).length <= 1 && regions.every(weighsTheSame);
  const endpoints = nearest === undefined ? byRank(regions, isPlain, question) : nearestUsed(regions, nearest);
  const gap = gapIn(known, requestedRegions, viewpoint);
  // Even while no router is reachable, proxies must stop using an app's last machine when it stops or is drained.
  const mayBeEmpty = gap === undefined || (gap === "unnamed" && known.expectsNoOtherRegion === true);
  const omissions = omissionsOf(known.placement, candidates, endpoints, question, viewpoint);
  // If the app is serving but no machine has the tag, the list is empty rather than unknown. Callers must stop using a
  // former primary, whatever an unreachable region may have.
  const isServing = [...candidates].some(
    ([region, all]) => (requestedRegions?.includes(region) ?? true) && all.some(isListable),
  );
  const isUnknown =
    result === "unknown" || (!mayBeEmpty && !isServing) || (omissions.length > 0 && !endpoints.some(isPassing));
  return {
    app,
    result: isUnknown ? "unknown" : result,
    complete: complete && !isUnknown && omissions.length === 0,
    missing: [...missing, ...omissions.filter((it) => !missing.some(({ region }) => region === it.region))],
    endpoints: isUnknown ? undefined : endpoints,
    regions,
    isPlain,
    isTold: gap === undefined && !isUnknown,
  };
}

/** Adds the endpoint list to a placement, for a caller that selects only by location and region. */
export function withEndpoints(
  known: KnownApp,
  question: Pick<Question, "near" | "regions">,
  viewpoint: Viewpoint,
): Placement {
  const { endpoints } = callerList(known, question, viewpoint);
  return endpoints === undefined ? known.placement : { ...known.placement, endpoints };
}

/**
 * Merges the regions' responses, which may be in any order, and lists their endpoints in the plan's order of regions.
 * `earlier` is a previous result for the same request. If nothing has changed, that same object is returned, so that
 * the caller can reuse whatever it has derived from it.
 */
export function mergeAnswers(plan: Plan, answers: readonly RegionAnswer[], now: Now, earlier?: Placement): Placement {
  const placement = mergeRegions(plan, answers, now);
  if (earlier !== undefined && isUnchanged(earlier, placement)) return earlier;
  return withEndpoints(
    { placement, hasPartialMap: !plan.complete },
    { regions: plan.regions },
    { rules: plan.endpointRules },
  );
}

/** The part of all traffic that each of a region's used machines gets. */
export function machineShares({ used, share }: ListedRegion): (Endpoint & { readonly share: number })[] {
  const weights = used.reduce((sum, { weight = WEIGHTS.usual }) => sum + weight, 0);
  return used.map((it) => ({ ...it, share: (share * (it.weight ?? WEIGHTS.usual)) / weights }));
}

function namedIn({ regions }: Question): readonly string[] | undefined {
  return regions === "first" ? undefined : regions;
}

type Steered = Omit<SteeredRegion, "machines"> & { readonly machines: readonly Candidate[] };

/** Every region by rank and distance, with the machines that the caller selects. */
function inOrder(
  placement: KnownApp["placement"],
  candidates: Candidates,
  question: Question,
  viewpoint: Viewpoint,
): Steered[] {
  const { near = viewpoint.ownRegion } = question;
  const locationOf = (region: string): Location | undefined => viewpoint.places?.get(region);
  const ranked = nearestFirst(placement.regions, near, locationOf);
  const distances = ranked.map(({ region }) => distanceTo(region, near, locationOf));
  const machinesOf = (region: string) => selectIn(region, candidates.get(region) ?? [], question);
  const reported = ranked.map((placed, place) => {
    const { region, out, grade, source, class: cls, nearerThan: byRouter = [] } = placed;
    const distance = distances[place] ?? 0;
    // As when sorting, the router's round-trip times break ties between equal distances.
    const isFarther = (other: PlacedRegion, otherPlace: number): boolean =>
      distance === distances[otherPlace] ? byRouter.includes(other.region) : distance < (distances[otherPlace] ?? 0);
    const isUnheard = grade === "stale" || grade === "expired" || placement.missing.some((it) => it.region === region);
    const farther = ranked.slice(0, place).filter(isFarther);
    // The source `index` means that only the index lists the region, so its machines are unknown.
    const isUncounted = source === "index" && cls === "serving";
    const nearerThan = farther.map((it) => it.region);
    const reachability = { contact: contactIn(placed), isMinority: placed.minority === true };
    return { region, ...reachability, out, isUnheard, isUncounted, nearerThan, machines: machinesOf(region) };
  });
  // A machine that has moved may be in a region that is known only from its move note.
  const noted = [...candidates.keys()]
    .filter((region) => !ranked.some((it) => it.region === region))
    .map((region) => ({ region, isUnheard: true, isUncounted: false, nearerThan: [], machines: machinesOf(region) }));
  // Of two lost regions, the one with the more recent contact comes first, even if it is farther away.
  const isBehind = ({ region }: Steered): number => Number(candidates.get(region)?.some(isOfLostRegion) ?? false);
  return [...reported, ...noted].sort((a, b) => isBehind(a) - isBehind(b));
}

/**
 * Filters by tags. A machine whose data is too old is kept but not used, because it still counts towards its region's
 * capacity.
 */
function selectIn(region: string, all: readonly Candidate[], { tags = [], tooOld }: Question): readonly Candidate[] {
  const hasTags = ({ endpoint }: Candidate): boolean =>
    tags.every((wanted) => endpoint.tags?.some((tag) => tag.toLowerCase() === wanted) === true);
  const tagged = tags.length === 0 ? all : all.filter(hasTags);
  const old = tooOld?.find((it) => it.region === region);
  if (old === undefined) return tagged;
  const isOld = ({ worker = "" }: Candidate): boolean => old.workers?.includes(worker) ?? true;
  return tagged.map((it) => (isOld(it) ? { ...it, isUsed: false, isTooOld: true } : it));
}

function withShares(all: readonly Steered[], question: Question, { spills = false }: EndpointRules): ListedRegion[] {
  const first = () => sharesOf(all, spills).find(({ seats }) => seats > 0)?.region;
  const names = question.regions === "first" ? [first() ?? all[0]?.region] : question.regions;
  const regions = names === undefined ? all : all.filter(({ region }) => names.includes(region));
  // `sharesOf` returns one share for each region, in the same order.
  return sharesOf(regions, spills).map((share, index) => {
    const machines = regions[index]?.machines ?? [];
    const unused = machines.filter(({ isStarted, isUsed, isTooOld }) => isStarted && !isUsed && isTooOld !== true);
    return {
      used: machines.filter(({ isUsed }) => isUsed).map(({ endpoint }) => endpoint),
      lost: unused.filter(isOfLostRegion).map(({ endpoint }) => endpoint),
      silent: unused.filter(({ reason }) => canFailOpen(reason)).map(({ endpoint }) => endpoint),
      demoted: unused.filter(({ reason }) => reason === "unconfirmed").map(({ endpoint }) => endpoint),
      ...share,
    };
  });
}

/** Lists the used machines in the order of their regions, followed by the machines of lost regions. */
function byRank(regions: readonly ListedRegion[], isPlain: boolean, { omitsLost }: Question): Endpoint[] {
  // A tag must not select only a lost region's machines, because that region's primary may have been replaced.
  const includesLost = omitsLost !== true && regions.some(({ used }) => used.length > 0);
  const lost = includesLost ? regions.flatMap((it) => it.lost) : [];
  if (isPlain) return [...regions.flatMap(({ used }) => used), ...lost];
  const used = regions.flatMap(machineShares).map((it) => ({ ...it, share: Number(it.share.toFixed(SHARE_DIGITS)) }));
  return [...used, ...lost.map((it) => ({ ...it, share: 0 }))];
}

/**
 * Picks the nearest machines. Demoted machines count towards the limit and are then removed, so that no farther region
 * takes their place.
 */
function nearestUsed(regions: readonly ListedRegion[], nearest: NonNullable<Question["nearest"]>): Endpoint[] {
  const demoted = new Set(regions.flatMap((it) => (it.used.length > 0 ? it.demoted : [])));
  if (demoted.size === 0) return nearestOf(regions, nearest);
  const placed = regions.map((it) => (it.used.length > 0 ? { ...it, used: [...it.used, ...it.demoted] } : it));
  return nearestOf(placed, nearest).filter((it) => !demoted.has(it));
}

/**
 * A caller that asks for the nearest machines uses all of them, so a short list is not filled up from a lost region.
 * Regions are picked in proportion to their capacity slots, and each agent starts at a different slot.
 */
function nearestOf(regions: readonly ListedRegion[], { seed, count }: NonNullable<Question["nearest"]>): Endpoint[] {
  const used = regions.flatMap((it) => it.used.slice(0, count));
  const withSlots = regions.filter(({ seats }) => seats > 0);
  if (withSlots.length < 2) return used.slice(0, count);
  // All slots of one region share an iterator, so each pick takes that region's next machine.
  const seats = withSlots.flatMap((it) => Array<ArrayIterator<Endpoint>>(it.seats).fill(it.used.values()));
  const start = (hash32(seed) >>> 0) / 2 ** 32;
  const drawn = seats.flatMap((_, turn) => {
    const result = seats[Math.floor(((start + turn * GOLDEN_STEP) % 1) * seats.length)]?.next();
    return result?.done === false ? [result.value] : [];
  });
  return [...new Set([...drawn, ...used])].slice(0, count);
}

/**
 * Checks whether a selected region that may have the app has reported nothing. Returns `named` if the agent knows of
 * such a region, and `unnamed` if it only cannot rule one out.
 */
function gapIn(
  { placement, hasPartialMap }: KnownApp,
  requestedRegions: readonly string[] | undefined,
  viewpoint: Viewpoint,
): "named" | "unnamed" | undefined {
  const sourceOf = (name: string) => placement.regions.find(({ region }) => region === name)?.source;
  // `region` is a current response and `kept` a cached one, whereas `index` means that the machines are unknown.
  const hasReported = (name: string): boolean => sourceOf(name) === "region" || sourceOf(name) === "kept";
  if (requestedRegions?.every(hasReported) === true) return undefined;
  // A region for which the index is merely unreliable makes the list incomplete, but not unknown. Otherwise, proxies in
  // the whole fleet would keep using drained machines.
  const mayHaveApp = (name: string): boolean =>
    sourceOf(name) === "index" || (name === viewpoint.ownRegion && !hasReported(name));
  const missing = placement.missing.map(({ region }) => region);
  const remembered = hasPartialMap === true ? placement.regions.map(({ region }) => region) : [];
  if ([...missing, ...remembered].some((name) => (requestedRegions?.includes(name) ?? true) && mayHaveApp(name)))
    return "named";
  // A name in parentheses stands for regions that the agent cannot name.
  return hasPartialMap === true || missing.some((name) => name.startsWith("(")) ? "unnamed" : undefined;
}

/**
 * What the list is missing because of the caller's selection. If anything is, the result is `unknown` unless the list
 * has a healthy machine.
 */
function omissionsOf(
  { regions }: KnownApp["placement"],
  candidates: Candidates,
  endpoints: readonly Endpoint[],
  question: Question,
  { places }: Viewpoint,
): Missing[] {
  const requestedRegions = namedIn(question);
  const isKnown = (name: string): boolean => (places?.has(name) ?? true) || regions.some((it) => it.region === name);
  // An empty list would take all servers from a proxy whose configuration has a typo.
  if (requestedRegions !== undefined && !requestedRegions.some(isKnown))
    return requestedRegions.map((region) => ({ region, reason: "no region of this name is known here" }));
  // A truncated response can be missing healthy machines only if all the machines that it kept are usable.
  const mayLackPassing = ({ region, instances, leftOut }: PlacedRegion): boolean =>
    leftOut !== undefined &&
    (requestedRegions?.includes(region) ?? true) &&
    (candidates.get(region) ?? []).filter(isListable).length >= instances.length;
  const truncatedRegions = endpoints.length === 0 ? regions.filter(mayLackPassing) : [];
  return [
    ...(question.tooOld ?? []).map(({ region, workers }) => ({
      region,
      reason: `its machines ${workers === undefined ? "" : `on ${workers.join(", ")} `}are older than max_age`,
    })),
    ...truncatedRegions.map(({ region }) => ({
      region,
      reason: "it has more healthy machines than fit into a response",
    })),
  ];
}

function weighsTheSame({ used }: ListedRegion): boolean {
  return used.every(({ weight }) => weight === used[0]?.weight);
}

function isOfLostRegion({ reason }: Candidate): boolean {
  return reason === "region-lost";
}

function isListable(machine: Candidate): boolean {
  return machine.isUsed || isOfLostRegion(machine);
}

function isPassing({ health }: Endpoint): boolean {
  return health === "passing";
}
