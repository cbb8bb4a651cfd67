/**
 * Corrects a router's `/placement` response where the worker that passes it on knows better. For example, a worker in
 * iad may have cached machines of fra, which the router cannot reach, and rows in iad that routers have not indexed.
 */
import type { PlacedRegion, Placement, ResolveOptions } from "@patina/placement";
import { buildPlacement, type PlacementContext } from "./build-placement.js";
import type { KnownRegions } from "./known-regions.js";

/**
 * How a region is affected by an outage. `contact` is `lost` while it is cut off, `returning` for a while afterwards,
 * and normally undefined. `minority` means that fewer than half of its agents are left.
 */
export type OutageStatus = Pick<PlacedRegion, "contact" | "minority">;

interface LocalKnowledge {
  /** Reads the worker's replica and its cache of other regions. */
  readonly knownRegions: KnownRegions;
  /** The worker has rows of the app in its own region that suit the request. */
  readonly hasUsableRows: boolean;
  /** The worker's assessment of its own region, which replaces the router's. */
  readonly ownStatus: OutageStatus;
}

export function correctRouterResponse(
  app: string,
  response: Placement,
  options: ResolveOptions,
  local: LocalKnowledge,
  context: PlacementContext,
): Placement {
  const { region: ownRegion } = context;
  const unreached = unreachedRegions(response);
  const betterKnownHere = local.hasUsableRows ? [ownRegion, ...unreached] : unreached;
  const merged = replaceRegions(response, betterKnownHere, local.knownRegions, options);
  const regions = merged.map((it) => (it.region === ownRegion ? withOutageStatus(it, local.ownStatus) : it));
  if (regions.length === 0) return response;
  // The regions may have changed, so the router's endpoint list is dropped and computed again.
  const { endpoints: _routerEndpoints, ...rest } = response;
  return { ...rest, ...buildPlacement(context, app, regions, response, options) };
}

/** The regions that the router reports as missing, and for which it has no last known machines either. */
function unreachedRegions({ regions, missing }: Placement): string[] {
  const isListed = (region: string): boolean => regions.some((it) => it.region === region && listsMachines(it));
  return missing.map(({ region }) => region).filter((region) => !isListed(region));
}

/** Takes the regions with these `names` from the worker if it has their machines, and the rest from the router. */
function replaceRegions(
  { app, regions }: Placement,
  names: readonly string[],
  knownRegions: KnownRegions,
  options: ResolveOptions,
): readonly PlacedRegion[] {
  if (names.length === 0) return regions;
  const knownHere = knownRegions.lastKnown(app, options, "the router does not reach it");
  const fromWorker = knownHere.filter((it) => names.includes(it.region) && listsMachines(it));
  const fromRouter = regions.filter(({ region }) => !fromWorker.some((it) => it.region === region));
  return [...fromWorker, ...fromRouter];
}

/** A region that is known only from the routers' index of apps comes without its machines. */
function listsMachines({ source }: PlacedRegion): boolean {
  return source !== "index";
}

function withOutageStatus(region: PlacedRegion, status: OutageStatus): PlacedRegion {
  const { contact: _contact, minority: _minority, ...withoutStatus } = region;
  return { ...withoutStatus, ...status };
}
