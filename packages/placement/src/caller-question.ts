/**
 * The inputs from which an agent builds an endpoint list for one client (the "caller"): what the client selects, what
 * the agent knows about the app, and where the agent is. For example, `{ near: "fra", tags: ["primary"] }` asks for the
 * machines with the tag `primary`, nearest to `fra` first. `ListedRegion` is one region's part of the result.
 */
import type { Endpoint, EndpointRules, RegionShare } from "@patina/endpoints";
import type { Placement } from "./placement.ts";
import type { Location, Near } from "./near.ts";

export interface EndpointSelection {
  /**
   * The caller's location. If it is omitted, a worker assumes its own region, and a router keeps the regions' order.
   */
  readonly near?: Near | undefined;
  /** Selects the machines that have all of these tags. The tags are in lower case. */
  readonly tags?: readonly string[];
  /**
   * Limits the list to the named regions, or to the `first` region that would get traffic. `all` is the default, except
   * for a local app, whose list otherwise has only the caller's region.
   */
  readonly regions?: readonly string[] | "first" | "all" | undefined;
  /** Limits the list to `count` machines. `seed` differs between agents, so that they choose different machines. */
  readonly nearest?: { readonly count: number; readonly seed: string } | undefined;
  /** Leaves out unreachable (lost) regions instead of listing them last, for callers that use every listed machine. */
  readonly omitsLost?: boolean;
  /** The machines whose data is older than the caller's `max_age`. */
  readonly tooOld?: readonly TooOld[];
}

/** Identifies machines with outdated data: those on `workers`, or the whole region's if `workers` is omitted. */
export interface TooOld {
  readonly region: string;
  readonly workers?: readonly string[];
}

/** An app as an agent knows it. */
export interface KnownApp {
  /** The regions in which the app runs, each with its machines. */
  readonly placement: Omit<Placement, "endpoints">;
  /** The agent's map of apps to regions is incomplete, so the app may run in further regions. */
  readonly hasPartialMap?: boolean;
  /**
   * True if the agent expects no further regions even though its map is incomplete. Either a router has told the agent
   * the app's regions earlier, or the fleet has no routers.
   */
  readonly expectsNoOtherRegion?: boolean | undefined;
}

/** The regions that an agent knows, with their locations. */
export interface KnownRegions extends ReadonlyMap<string, Location | undefined> {
  /** Set at a worker that has not met a router yet, for which any other name may be a region. */
  readonly isPartial?: true;
}

/** What the answering agent knows besides the app. */
export interface Viewpoint {
  readonly rules: EndpointRules;
  /** The known regions and their locations. If omitted, any region name is assumed to be valid. */
  readonly places?: KnownRegions;
  /** The agent's region. Undefined on a router, which belongs to no region. */
  readonly ownRegion?: string | undefined;
}

/** A region's share of the caller's traffic, from 0 to 1, and its machines, grouped by whether they are used. */
export interface ListedRegion extends RegionShare {
  /** The machines that receive any traffic that goes to this region. */
  readonly used: readonly Endpoint[];
  /** Machines that are not used only because the whole region is unreachable. */
  readonly lost: readonly Endpoint[];
  /** Started machines that are not used because their worker or registrar is unreachable. */
  readonly silent: readonly Endpoint[];
  /** Machines that are not used only because this agent may lack their worker's latest changes. */
  readonly demoted: readonly Endpoint[];
}

/** The regions that the caller has named, or undefined if any region may be chosen. */
export function requestedRegionNames({ regions }: EndpointSelection): readonly string[] | undefined {
  return typeof regions === "string" ? undefined : regions;
}
