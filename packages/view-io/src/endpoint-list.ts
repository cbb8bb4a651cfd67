/** The answer of `/v1/apps/:app/endpoints`, without its age: what a proxy needs of a placement. */
import { AppError, hash32 } from "@patina/base";
import {
  type Endpoint,
  type EndpointRules,
  isRanked,
  type ListedMachine,
  listMachines,
  tagsOf,
} from "@patina/endpoints";
import { type Location, type Missing, type Near, nearestFirst, type Placement } from "@patina/placement";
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
  readonly endpoints?: readonly (Endpoint & { readonly tags?: readonly string[] })[];
  readonly missing?: readonly Missing[];
}

export interface ListParts {
  readonly rules: EndpointRules;
  /** The known regions. */
  readonly places: ReadonlyMap<string, Location | undefined>;
  /** Differs between agents, so that they choose different machines as the nearest. */
  readonly seed: string;
}

const PARAMETERS = ["near", "regions", "max_age", "tag", "nearest"];

/** Throws `bad-request`. A misspelt filter is refused, since ignoring it would send traffic to the wrong machines. */
export function endpointsQuery(parameters: URLSearchParams): EndpointsQuery {
  const stranger = [...parameters.keys()].find((name) => !PARAMETERS.includes(name));
  if (stranger !== undefined)
    throw new AppError("bad-request", `the parameter ${stranger} is not known`, {
      hint: `Use ${PARAMETERS.join(", ")}.`,
    });
  const nearest = parameters.get("nearest") ?? undefined;
  if (nearest !== undefined && !/^[1-9]\d{0,8}$/.test(nearest))
    throw new AppError("bad-request", `nearest=${nearest} is not a number of machines`, { hint: "Write ?nearest=3." });
  const { near, regions, maxAgeMs = Infinity } = resolveOptions((name) => parameters.get(name) ?? undefined);
  const tags = parameters.getAll("tag").flatMap((tag) => (tag === "" ? [] : tag.toLowerCase()));
  return { near, regions, maxAgeMs, tags, nearest: nearest === undefined ? undefined : Number(nearest) };
}

export function endpointList(
  placement: Placement,
  query: EndpointsQuery,
  { rules, places, seed }: ListParts,
): EndpointList {
  const { app, result, complete } = placement;
  const isWanted = (region: string): boolean => query.regions?.includes(region) ?? true;
  const regions = nearestFirst(placement.regions, query.near, (region) => places.get(region));
  // An empty list would take all servers from a proxy whose configuration has a typo.
  if (query.regions !== undefined && !query.regions.some((region) => places.has(region))) {
    const strangers = query.regions.map((region) => ({ region, reason: "no region of this name is known here" }));
    return { app, result: "unknown", complete: false, missing: strangers };
  }
  const missing = placement.missing.length === 0 ? {} : { missing: placement.missing };
  const listed = query.regions === undefined ? listMachines(regions, rules) : listNamed(regions, query.regions, rules);
  const used = listed.filter(isRanked);
  const isUntold = ({ region }: Missing): boolean =>
    (isWanted(region) || region.startsWith("(")) &&
    !regions.some((it) => it.region === region && it.source !== "index");
  const isOwnWord =
    query.regions?.every((region) => regions.some((it) => it.region === region && it.source !== "index")) ?? false;
  if (result === "unknown" || (used.length === 0 && !isOwnWord && placement.missing.some(isUntold)))
    return { app, result: "unknown", complete: false, ...missing };
  const place = new Map(regions.map(({ region }, at) => [region, at]));
  const turn = (it: Endpoint): number => (query.nearest === undefined ? 0 : hash32(`${seed} ${it.id}`));
  const ranked = used
    .map(({ row, isStarted: _started, isUsed, reason, check: _check, ...endpoint }) => ({
      endpoint,
      isUsed,
      isLast: reason === "region-lost",
      tags: tagsOf(row),
      turn: turn(endpoint),
    }))
    .filter(({ tags }) => query.tags.every((wanted) => tags.some((tag) => tag.toLowerCase() === wanted)))
    .sort((a, b) => {
      const byRegion =
        (place.get(a.endpoint.region) ?? regions.length) - (place.get(b.endpoint.region) ?? regions.length);
      return (
        Number(a.isLast) - Number(b.isLast) || byRegion || a.turn - b.turn || (a.endpoint.id < b.endpoint.id ? -1 : 1)
      );
    });
  // A caller that asks for the nearest machines uses all of them, so a lost region does not fill up a short list.
  const live = ranked.filter(({ isUsed }) => isUsed);
  const endpoints = (query.nearest !== undefined && live.length > 0 ? live : ranked)
    .slice(0, query.nearest)
    .map(({ endpoint, tags }) => (tags.length === 0 ? endpoint : { ...endpoint, tags }));
  const cut = endpoints.length === 0 ? regions.filter((it) => isWanted(it.region) && mayLackPassing(it, used)) : [];
  if (cut.length === 0) return { app, result, complete, endpoints, ...missing };
  const reasons = cut.map(({ region }) => ({ region, reason: "it has more passing machines than it can tell" }));
  return { app, result: "unknown", complete: false, missing: [...placement.missing, ...reasons] };
}

/** A region leaves out passing machines only when it has nothing else to leave out. */
function mayLackPassing(
  { region, instances, leftOut }: Placement["regions"][number],
  used: readonly ListedMachine[],
): boolean {
  return leftOut !== undefined && used.filter((it) => it.region === region).length >= instances.length;
}

/** A live region is judged by itself, so its machines are the last resort if all its workers are down. A lost one is compared with the others. */
function listNamed(regions: Placement["regions"], named: readonly string[], rules: EndpointRules): ListedMachine[] {
  return [...new Set(named)].flatMap((name) => {
    const isLost = regions.some(({ region, contact }) => region === name && contact === "lost");
    return listMachines(regions, rules, isLost ? named : name).filter(({ region }) => region === name);
  });
}
