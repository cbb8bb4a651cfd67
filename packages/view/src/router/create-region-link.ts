/** Creates a router's connection (link) to the agents of one region, whose addresses are in its last heartbeat. */
import { gradeOf, type RouterConfig, type RouterView, type Switches } from "@patina/placement";
import type { Clock } from "../clock.js";
import type { LinkConfig } from "../config.js";
import { Link } from "../link/link.js";
import { type RegionLink, sizeOfRegionPart } from "../sources/region-answers.js";
import type { Connect, RegionPart } from "../wire/messages.js";
import type { Columns } from "../wire/parts.js";

export interface RegionLinkOptions {
  readonly clock: Clock;
  readonly config: RouterConfig;
  readonly linkConfig: LinkConfig;
  readonly connect: Connect<RegionPart>;
  /** Each region's last heartbeat. With `isStale`, this router may lack those that other routers have received. */
  readonly map: () => Pick<RouterView, "regions"> & { readonly isStale?: boolean };
  /** The operator's kill switches. Their `features` are those that are turned off. */
  readonly switches: () => Switches;
  readonly onUpdate?: () => void;
}

type LinksByRegion = ReadonlyMap<string, { readonly link: RegionLink }>;

export function createRegionLink(
  region: string,
  columns: Columns,
  options: RegionLinkOptions,
  allLinks: LinksByRegion,
): RegionLink {
  const { clock, linkConfig: config, connect, map, switches, onUpdate } = options;
  return new Link<RegionPart>({
    clock,
    config,
    connect,
    onUpdate,
    columns, // The columns to request for apps whose whole rows are not needed.
    // When no agent responds, the link asks this to tell a failed region from a fault in this router's own network.
    isRegionSilent: () => isRegionAtFault(region, options, allLinks),
    sizeOf: sizeOfRegionPart,
    agents: () => map().regions.get(region)?.apis ?? [],
    generation: () => map().regions.get(region)?.generation ?? 0,
    mayHedge: () => !switches().features.includes("hedge"),
  });
}

/** A region is at fault if its heartbeats have stopped, although this router's own connections are working. */
function isRegionAtFault(region: string, options: RegionLinkOptions, allLinks: LinksByRegion): boolean {
  const { clock, config, linkConfig, map } = options;
  const { regions, isStale: mayHaveMissedHeartbeats = false } = map();
  const { ageMs: heartbeatAgeMs } = gradeOf(regions.get(region), clock.now(), config);
  // `heardForMs` is how long a link's contact has been unbroken. Steady contact anywhere shows that our network works.
  const hasSteadyLink = [...allLinks.values()].some(({ link }) => link.heardForMs >= linkConfig.lostAfterMs);
  return hasSteadyLink && !mayHaveMissedHeartbeats && heartbeatAgeMs >= linkConfig.lostAfterMs;
}
