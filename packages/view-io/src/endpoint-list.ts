/** The answer of `/v1/apps/:app/endpoints`, without its age: what a proxy needs of a placement. */
import { AppError, hash32 } from "@patina/base";
import {
  type Endpoint,
  type EndpointRules,
  isRanked,
  type ListedMachine,
  listMachines,
  type Shares,
  tagsOf,
  weightOf,
  WEIGHTS,
} from "@patina/endpoints";
import { type Location, type Missing, type Near, nearestFirst, type Placement, steer } from "@patina/placement";
import { resolveOptions } from "./resolve-options.js";

export interface EndpointsQuery {
  readonly near: Near | undefined;
  readonly regions: readonly string[] | undefined;
  readonly maxAgeMs: number;
  /** In lower case. A machine needs all of them. */
  readonly tags: readonly string[];
  readonly nearest: number | undefined;
}

export interface EndpointList {
  readonly app: string;
  readonly result: Placement["result"];
  readonly complete: boolean;
  /** Undefined if the result is `unknown`, since an empty list means that no machine runs. */
  readonly endpoints?: readonly (Endpoint & {
    readonly tags?: readonly string[];
    readonly weight?: number;
    readonly share?: number;
  })[];
  readonly missing?: readonly Missing[];
}

export interface ListParts {
  readonly rules: EndpointRules;
  /** The known regions. */
  readonly places: ReadonlyMap<string, Location | undefined>;
  /** Differs between agents, so that they choose different machines as the nearest. */
  readonly seed: string;
  /** At a worker. */
  readonly ownRegion?: string | undefined;
}

interface Ranked {
  readonly endpoint: NonNullable<EndpointList["endpoints"]>[number];
  readonly machine: ListedMachine;
  readonly lowerTags: readonly string[];
}

interface Ranking {
  readonly ranked: readonly Ranked[];
  readonly listed: readonly ListedMachine[];
  /** Shares depend on the tags and on the caller's place, so they are not kept. Most apps need none. */
  readonly isPlain: boolean;
}

/** Millionths, as in xDS. */
const SHARE_DIGITS = 6;
/** Steps of this size spread any number of turns evenly over the seats. */
const GOLDEN_STEP = (Math.sqrt(5) - 1) / 2;
/** A smaller app is ranked again for each question, and so are the further orders of a large one. */
const KEPT_RANKING = { machinesMin: 200, ordersMax: 8 };
const rankings = new WeakMap<Placement, Map<string, Ranking>>();
const PARAMETERS = ["near", "regions", "max_age", "tag", "nearest"];

/** Throws `bad-request`. A misspelt filter is refused, since ignoring it would send traffic to the wrong machines. */
export function endpointsQuery(parameters: URLSearchParams, known: readonly string[] = PARAMETERS): EndpointsQuery {
  const stranger = [...parameters.keys()].find((name) => !known.includes(name));
  if (stranger !== undefined)
    throw new AppError("bad-request", `the parameter ${stranger} is not known`, {
      hint: `Use ${known.join(", ")}.`,
    });
  const nearest = parameters.get("nearest") ?? undefined;
  if (nearest !== undefined && !/^[1-9]\d{0,8}$/.test(nearest))
    throw new AppError("bad-request", `nearest=${nearest} is not a number of machines`, { hint: "Write ?nearest=3." });
  const { near, regions, maxAgeMs = Infinity } = resolveOptions((name) => parameters.get(name) ?? undefined);
  const tags = parameters.getAll("tag").flatMap((tag) => (tag === "" ? [] : tag.toLowerCase()));
  return { near, regions, maxAgeMs, tags, nearest: nearest === undefined ? undefined : Number(nearest) };
}

export function endpointList(placement: Placement, query: EndpointsQuery, parts: ListParts): EndpointList {
  const { places } = parts;
  const { app, result, complete } = placement;
  const isWanted = (region: string): boolean => query.regions?.includes(region) ?? true;
  const regions = nearestFirst(placement.regions, query.near, (region) => places.get(region));
  // An empty list would take all servers from a proxy whose configuration has a typo.
  if (query.regions !== undefined && !query.regions.some((region) => places.has(region))) {
    const strangers = query.regions.map((region) => ({ region, reason: "no region of this name is known here" }));
    return { app, result: "unknown", complete: false, missing: strangers };
  }
  const missing = placement.missing.length === 0 ? {} : { missing: placement.missing };
  const { ranked: used, listed, isPlain } = rankedIn(placement, regions, query, parts);
  const isUntold = ({ region }: Missing): boolean =>
    (isWanted(region) || region.startsWith("(")) &&
    !regions.some((it) => it.region === region && it.source !== "index");
  const isOwnWord =
    query.regions?.every((region) => regions.some((it) => it.region === region && it.source !== "index")) ?? false;
  if (result === "unknown" || (used.length === 0 && !isOwnWord && placement.missing.some(isUntold)))
    return { app, result: "unknown", complete: false, ...missing };
  const hasTags = ({ lowerTags }: Ranked): boolean => query.tags.every((wanted) => lowerTags.includes(wanted));
  const tagged = query.tags.length === 0 ? used : used.filter(hasTags);
  // Machines of a lost region come last, but must not be all that a tag selects: its primary may have been replaced.
  const ranked = tagged.some(({ machine }) => machine.isUsed) ? tagged : [];
  const caller = { near: query.near ?? parts.ownRegion, places, rules: parts.rules, tags: query.tags };
  const shares = isPlain ? undefined : steer(placement, caller, listed);
  const endpoints =
    query.nearest === undefined
      ? withShares(ranked, shares)
      : nearestOf(ranked, shares, parts.seed)
          .slice(0, query.nearest)
          .map(({ endpoint }) => endpoint);
  const cut = endpoints.length === 0 ? regions.filter((it) => isWanted(it.region) && mayLackPassing(it, used)) : [];
  if (cut.length === 0) return { app, result, complete, endpoints, ...missing };
  const reasons = cut.map(({ region }) => ({ region, reason: "it has more passing machines than it can tell" }));
  return { app, result: "unknown", complete: false, missing: [...placement.missing, ...reasons] };
}

function withShares(ranked: readonly Ranked[], shares: Shares | undefined): Ranked["endpoint"][] {
  if (shares === undefined || shares.isPlain) return ranked.map(({ endpoint }) => endpoint);
  return ranked.map(({ endpoint, machine }) => ({
    ...endpoint,
    share: Number((shares.machines.get(machine) ?? 0).toFixed(SHARE_DIGITS)),
  }));
}

/**
 * A caller that asks for the nearest machines uses all of them. So a lost region does not fill up a short list, and regions with seats take
 * turns in proportion, each agent from another start.
 */
function nearestOf(ranked: readonly Ranked[], shares: Shares | undefined, seed: string): readonly Ranked[] {
  const used = ranked.filter(({ machine }) => machine.isUsed);
  const seated = shares?.regions.filter(({ seats }) => seats > 0) ?? [];
  if (seated.length < 2) return used;
  const seats = seated.flatMap(({ region, seats: count }) => {
    const next = used.filter(({ machine }) => machine.region === region).values();
    return Array.from({ length: count }, () => next);
  });
  const start = (hash32(seed) >>> 0) / 2 ** 32;
  const drawn = seats.flatMap((_, turn) => {
    const result = seats[Math.floor(((start + turn * GOLDEN_STEP) % 1) * seats.length)]?.next();
    return result?.done === false ? [result.value] : [];
  });
  return [...new Set([...drawn, ...used])];
}

/** The machines to list, in their order. Questions that differ only in their tags or their count share this work. */
function rankedIn(
  placement: Placement,
  regions: Placement["regions"],
  query: EndpointsQuery,
  parts: ListParts,
): Ranking {
  const key = JSON.stringify([
    regions.map(({ region }) => region),
    query.regions && [query.regions, query.tags.length > 0],
    query.nearest !== undefined && parts.seed,
  ]);
  const kept = rankings.get(placement);
  const ranking = kept?.get(key) ?? rank(regions, query, parts);
  if (ranking.ranked.length >= KEPT_RANKING.machinesMin && (kept?.size ?? 0) < KEPT_RANKING.ordersMax)
    rankings.set(placement, (kept ?? new Map<string, Ranking>()).set(key, ranking));
  return ranking;
}

function rank(regions: Placement["regions"], query: EndpointsQuery, { rules, seed }: ListParts): Ranking {
  // With a tag, all regions are judged together, or a silent former primary would be its own region's last resort.
  const listed =
    query.regions === undefined || query.tags.length > 0
      ? listMachines(regions, rules).filter(({ region }) => query.regions?.includes(region) ?? true)
      : listNamed(regions, query.regions, rules);
  const places = new Map(regions.map(({ region }, at) => [region, at]));
  const ranked = listed
    .filter(isRanked)
    .map((machine) => {
      const { row, isStarted: _started, isUsed: _used, reason, check: _check, ...endpoint } = machine;
      const [tags, weight] = [tagsOf(row), weightOf(row)];
      return {
        endpoint: { ...endpoint, ...(tags.length > 0 && { tags }), ...(weight !== WEIGHTS.usual && { weight }) },
        machine,
        lowerTags: tags.map((tag) => tag.toLowerCase()),
        place: (places.get(endpoint.region) ?? regions.length) + (reason === "region-lost" ? regions.length + 1 : 0),
        turn: query.nearest === undefined ? 0 : hash32(`${seed} ${endpoint.id}`),
      };
    })
    .sort((a, b) => a.place - b.place || a.turn - b.turn || (a.endpoint.id < b.endpoint.id ? -1 : 1));
  const isSteered = rules.spills === true || regions.some(({ contact }) => contact !== undefined);
  return { ranked, listed, isPlain: !isSteered && ranked.every(({ endpoint }) => endpoint.weight === undefined) };
}

/** A region leaves out passing machines only when it has nothing else to leave out. */
function mayLackPassing(
  { region, instances, leftOut }: Placement["regions"][number],
  used: readonly Ranked[],
): boolean {
  return leftOut !== undefined && used.filter((it) => it.endpoint.region === region).length >= instances.length;
}

/** A live region is judged by itself, so its machines are the last resort if all its workers are down. A lost one is compared with the others. */
function listNamed(regions: Placement["regions"], named: readonly string[], rules: EndpointRules): ListedMachine[] {
  return [...new Set(named)].flatMap((name) => {
    const isLost = regions.some(({ region, contact }) => region === name && contact === "lost");
    return listMachines(regions, rules, isLost ? named : name).filter(({ region }) => region === name);
  });
}
