/**
 * Makes one caller's list of an app: its order, health, weights, shares and completeness. `/endpoints`, `/placement`, watches, the DNS and
 * xDS say in a `Question` what they select, and only encode the result.
 */
import { hash32, type Now } from "@patina/base";
import {
  type Endpoint,
  type EndpointRules,
  hasUnconfirmed,
  isLastResort,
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
  /** The caller's place. Default: a worker's own region, and at a router the order of the placement. */
  readonly near?: Near | undefined;
  /** In lower case. A machine needs all of them. */
  readonly tags?: readonly string[];
  /** Only these regions, or only the first one that would get traffic. */
  readonly regions?: readonly string[] | "first" | undefined;
  /** Only so many machines. `seed` differs between agents, so that they choose different ones. */
  readonly nearest?: { readonly count: number; readonly seed: string } | undefined;
  /** For callers that use every machine that they get: a lost region is left out instead of coming last. */
  readonly omitsLost?: boolean;
  /** Machines that are older than the caller accepts. */
  readonly tooOld?: readonly TooOld[];
}

/** The machines of these workers, or else of the whole region. */
export interface TooOld {
  readonly region: string;
  readonly workers?: readonly string[];
}

/** An app as an agent knows it. */
export interface Known {
  readonly placement: Omit<Placement, "endpoints">;
  /** The agent's map is not whole, so the app may be in further regions. */
  readonly hasPartialMap?: boolean;
  /** A worker with a partial map has a router's last word on the app, or has no routers. So it knows of no further region to wait for. */
  readonly hasLastWord?: boolean | undefined;
}

/** What the answering agent knows besides the app. */
export interface Viewpoint {
  readonly rules: EndpointRules;
  /** The known regions. Without them, any name may be a region's. */
  readonly places?: ReadonlyMap<string, Location | undefined>;
  /** At a worker. */
  readonly ownRegion?: string | undefined;
}

export interface ListedRegion extends RegionShare {
  /** The machines that take the region's traffic whenever it has a share. */
  readonly used: readonly Endpoint[];
  /** Machines that are not used only because the region is lost. */
  readonly lost: readonly Endpoint[];
  /** Started machines that are not used because their worker or registrar is silent. */
  readonly silent: readonly Endpoint[];
  /** Machines that are not used only because their worker is unconfirmed. */
  readonly demoted: readonly Endpoint[];
}

export interface CallerList extends Pick<Placement, "app" | "result" | "complete" | "missing"> {
  /** Undefined if the result is `unknown`, since an empty list means that no machine runs. */
  readonly endpoints: readonly Endpoint[] | undefined;
  /** The selected regions that have the app, in the order of `endpoints`. */
  readonly regions: readonly ListedRegion[];
  /** One region gets all traffic, and the machines of each region weigh the same. The order then says everything. */
  readonly isPlain: boolean;
  /** Every selected region that is known to have the app has told its machines, now or earlier. */
  readonly isTold: boolean;
}

/** Millionths, as in xDS. */
const SHARE_DIGITS = 6;
/** Steps of this size spread any number of turns evenly over the seats. */
const GOLDEN_STEP = (Math.sqrt(5) - 1) / 2;

export function callerList(known: Known, question: Question, at: Viewpoint): CallerList {
  const { app, result, complete, missing } = known.placement;
  const { tags = [], nearest } = question;
  const named = namedIn(question);
  // With a tag, all regions are judged together, or a silent former primary would be its own region's last resort.
  const judged = candidatesOf(known.placement.regions, {
    rules: at.rules,
    among: tags.length === 0 ? named : undefined,
    // Tags matter only for demotion. Without them, callers with different tags share one judgement of a large app.
    tags: hasUnconfirmed(known.placement.regions) ? tags : undefined,
    seed: nearest?.seed,
  });
  const regions = withShares(inOrder(known.placement, judged, question, at), question, at.rules);
  const isPlain = regions.filter(({ seats }) => seats > 0).length <= 1 && regions.every(weighsTheSame);
  const endpoints = nearest === undefined ? byRank(regions, isPlain, question) : nearestUsed(regions, nearest);
  const gap = gapIn(known, named, at);
  // Without routers, proxies must still leave an app's last machine when it stops or is drained.
  const mayBeEmpty = gap === undefined || (gap === "unnamed" && known.hasLastWord === true);
  const lacks = lacksOf(known.placement, judged, endpoints, question, at);
  // A tag that selects nothing of a serving app is no guess: callers must leave a former primary, whatever a silent region has.
  const serves = [...judged].some(([region, all]) => (named?.includes(region) ?? true) && all.some(isListable));
  const isUnknown =
    result === "unknown" || (!mayBeEmpty && !serves) || (lacks.length > 0 && !endpoints.some(isPassing));
  return {
    app,
    result: isUnknown ? "unknown" : result,
    complete: complete && !isUnknown && lacks.length === 0,
    missing: [...missing, ...lacks.filter((it) => !missing.some(({ region }) => region === it.region))],
    endpoints: isUnknown ? undefined : endpoints,
    regions,
    isPlain,
    isTold: gap === undefined && !isUnknown,
  };
}

/** The placement with the list of a caller who selects nothing else. */
export function withEndpoints(known: Known, question: Pick<Question, "near" | "regions">, at: Viewpoint): Placement {
  const { endpoints } = callerList(known, question, at);
  return endpoints === undefined ? known.placement : { ...known.placement, endpoints };
}

/**
 * Merges the regions' answers in any order, and lists their endpoints. The plan has ordered the regions for its caller. It returns
 * `earlier` itself, a placement for the same question, if nothing has changed since. The caller can then keep what it has made of it.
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
function inOrder(placement: Known["placement"], judged: Candidates, question: Question, at: Viewpoint): Steered[] {
  const { near = at.ownRegion } = question;
  const locationOf = (region: string): Location | undefined => at.places?.get(region);
  const ranked = nearestFirst(placement.regions, near, locationOf);
  const distances = ranked.map(({ region }) => distanceTo(region, near, locationOf));
  const machinesOf = (region: string) => selectIn(region, judged.get(region) ?? [], question);
  const told = ranked.map((placed, place) => {
    const { region, out, grade, source, class: cls, nearerThan: byRouter = [] } = placed;
    const own = distances[place] ?? 0;
    // As in the order itself, the router's round trips decide between equal distances.
    const isFarther = (other: PlacedRegion, otherPlace: number): boolean =>
      own === distances[otherPlace] ? byRouter.includes(other.region) : own < (distances[otherPlace] ?? 0);
    const isUnheard = grade === "stale" || grade === "expired" || placement.missing.some((it) => it.region === region);
    const farther = ranked.slice(0, place).filter(isFarther);
    const isUncounted = source === "index" && cls === "serving";
    const nearerThan = farther.map((it) => it.region);
    const standing = { contact: contactIn(placed), isMinority: placed.minority === true };
    return { region, ...standing, out, isUnheard, isUncounted, nearerThan, machines: machinesOf(region) };
  });
  // The note of a move may be all that is known of the machine's new region.
  const noted = [...judged.keys()]
    .filter((region) => !ranked.some((it) => it.region === region))
    .map((region) => ({ region, isUnheard: true, isUncounted: false, nearerThan: [], machines: machinesOf(region) }));
  // Of two lost regions, the one that was heard last comes first, even if it is farther.
  const isBehind = ({ region }: Steered): number => Number(judged.get(region)?.some(isOfLostRegion) ?? false);
  return [...told, ...noted].sort((a, b) => isBehind(a) - isBehind(b));
}

/** A machine that is too old stays, unused: it still counts for the size of its region. */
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
  return sharesOf(regions, spills).map((share, at) => {
    const machines = regions[at]?.machines ?? [];
    const unused = machines.filter(({ isStarted, isUsed, isTooOld }) => isStarted && !isUsed && isTooOld !== true);
    return {
      used: machines.filter(({ isUsed }) => isUsed).map(({ endpoint }) => endpoint),
      lost: unused.filter(isOfLostRegion).map(({ endpoint }) => endpoint),
      silent: unused.filter(({ reason }) => isLastResort(reason)).map(({ endpoint }) => endpoint),
      demoted: unused.filter(({ reason }) => reason === "unconfirmed").map(({ endpoint }) => endpoint),
      ...share,
    };
  });
}

function byRank(regions: readonly ListedRegion[], isPlain: boolean, { omitsLost }: Question): Endpoint[] {
  // A lost region must not be all that a tag selects: its primary may have been replaced.
  const hasLost = omitsLost !== true && regions.some(({ used }) => used.length > 0);
  const lost = hasLost ? regions.flatMap((it) => it.lost) : [];
  if (isPlain) return [...regions.flatMap(({ used }) => used), ...lost];
  const used = regions.flatMap(machineShares).map((it) => ({ ...it, share: Number(it.share.toFixed(SHARE_DIGITS)) }));
  return [...used, ...lost.map((it) => ({ ...it, share: 0 }))];
}

/** A demoted machine keeps its place and leaves it empty, or a farther region would fill it. */
function nearestUsed(regions: readonly ListedRegion[], nearest: NonNullable<Question["nearest"]>): Endpoint[] {
  const demoted = new Set(regions.flatMap((it) => (it.used.length > 0 ? it.demoted : [])));
  if (demoted.size === 0) return nearestOf(regions, nearest);
  const placed = regions.map((it) => (it.used.length > 0 ? { ...it, used: [...it.used, ...it.demoted] } : it));
  return nearestOf(placed, nearest).filter((it) => !demoted.has(it));
}

/**
 * A caller that asks for the nearest machines uses all of them. So a lost region does not fill up a short list, and regions with seats take
 * turns in proportion, each agent from another start.
 */
function nearestOf(regions: readonly ListedRegion[], { seed, count }: NonNullable<Question["nearest"]>): Endpoint[] {
  const used = regions.flatMap((it) => it.used.slice(0, count));
  const seated = regions.filter(({ seats }) => seats > 0);
  if (seated.length < 2) return used.slice(0, count);
  const seats = seated.flatMap((it) => Array<ArrayIterator<Endpoint>>(it.seats).fill(it.used.values()));
  const start = (hash32(seed) >>> 0) / 2 ** 32;
  const drawn = seats.flatMap((_, turn) => {
    const result = seats[Math.floor(((start + turn * GOLDEN_STEP) % 1) * seats.length)]?.next();
    return result?.done === false ? [result.value] : [];
  });
  return [...new Set([...drawn, ...used])].slice(0, count);
}

/** Whether a selected region that may have the app has told nothing: one that the agent can name, or only others. */
function gapIn(
  { placement, hasPartialMap }: Known,
  named: readonly string[] | undefined,
  at: Viewpoint,
): "named" | "unnamed" | undefined {
  const sourceOf = (name: string) => placement.regions.find(({ region }) => region === name)?.source;
  const hasTold = (name: string): boolean => sourceOf(name) === "region" || sourceOf(name) === "kept";
  if (named?.every(hasTold) === true) return undefined;
  // A region that is merely in doubt makes the list incomplete. If it made it unknown, proxies of the whole fleet would keep drained machines.
  const mayHaveApp = (name: string): boolean => sourceOf(name) === "index" || (name === at.ownRegion && !hasTold(name));
  const missing = placement.missing.map(({ region }) => region);
  const remembered = hasPartialMap === true ? placement.regions.map(({ region }) => region) : [];
  if ([...missing, ...remembered].some((name) => (named?.includes(name) ?? true) && mayHaveApp(name))) return "named";
  // A name in parentheses stands for regions that the agent cannot name.
  return hasPartialMap === true || missing.some((name) => name.startsWith("(")) ? "unnamed" : undefined;
}

/** What the list lacks because of the question. With any of these, only a passing machine makes it an answer. */
function lacksOf(
  { regions }: Known["placement"],
  judged: Candidates,
  endpoints: readonly Endpoint[],
  question: Question,
  { places }: Viewpoint,
): Missing[] {
  const named = namedIn(question);
  const isKnown = (name: string): boolean => (places?.has(name) ?? true) || regions.some((it) => it.region === name);
  // An empty list would take all servers from a proxy whose configuration has a typo.
  if (named !== undefined && !named.some(isKnown))
    return named.map((region) => ({ region, reason: "no region of this name is known here" }));
  // A region leaves out passing machines only when it has nothing else to leave out.
  const mayLackPassing = ({ region, instances, leftOut }: PlacedRegion): boolean =>
    leftOut !== undefined &&
    (named?.includes(region) ?? true) &&
    (judged.get(region) ?? []).filter(isListable).length >= instances.length;
  const cut = endpoints.length === 0 ? regions.filter(mayLackPassing) : [];
  return [
    ...(question.tooOld ?? []).map(({ region, workers }) => ({
      region,
      reason: `its machines ${workers === undefined ? "" : `on ${workers.join(", ")} `}are older than max_age`,
    })),
    ...cut.map(({ region }) => ({ region, reason: "it has more passing machines than it can tell" })),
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
