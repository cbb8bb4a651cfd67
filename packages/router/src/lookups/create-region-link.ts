/**
 * Creates a router's connection (link) to the agents of one region, whose addresses come from the region's last
 * heartbeat. Also decides whether a failure of that link is the region's fault.
 */
import { gradeOf, type RouterConfig, type RouterView, type Switches } from "@patina/placement";
import {
  type Channel,
  type ChannelEvents,
  type Clock,
  type Columns,
  Link,
  type LinkConfig,
  type RegionLink,
  type RegionPart,
  sizeOfRegionPart,
} from "@patina/view";

export interface RegionLinkOptions {
  readonly clock: Clock;
  readonly config: RouterConfig;
  readonly linkConfig: LinkConfig;
  readonly connect: (api: string, events: ChannelEvents<RegionPart>, region: string) => Channel;
  /** Returns each region's last heartbeat. `isStale` means that other routers may have newer heartbeats. */
  readonly map: () => Pick<RouterView, "regions"> & { readonly isStale?: boolean };
  /** Returns the operator's kill switches. `features` lists the features that are turned off. */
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
    connect: (api, events) => connect(api, events, region),
    onUpdate,
    columns, // The columns to request for apps whose whole rows are not needed.
    // The link calls this when no agent responds, to tell a failed region from a fault in this router's network.
    isRegionSilent: () => isRegionAtFault(region, options, allLinks),
    sizeOf: sizeOfRegionPart,
    agents: () => map().regions.get(region)?.apis ?? [],
    generation: () => map().regions.get(region)?.generation ?? 0,
    // To hedge is to ask a second agent while the first is slow. `features` lists what is turned off.
    mayHedge: () => !switches().features.includes("hedge"),
  });
}

/**
 * If the link to fra fails, either fra is down, or this router is cut off. Returns true if the evidence points to fra:
 * its heartbeats have stopped too, although this router still reaches another region and has a current index.
 */
function isRegionAtFault(region: string, options: RegionLinkOptions, allLinks: LinksByRegion): boolean {
  const { clock, config, linkConfig, map } = options;
  const { regions, isStale: mayHaveMissedHeartbeats = false } = map();
  const { ageMs: heartbeatAgeMs } = gradeOf(regions.get(region), clock.now(), config);
  // `unbrokenContactMs` is 0 for the failed link, so only other links count.
  const hasSteadyLink = [...allLinks.values()].some(({ link }) => link.unbrokenContactMs >= linkConfig.lostAfterMs);
  return hasSteadyLink && !mayHaveMissedHeartbeats && heartbeatAgeMs >= linkConfig.lostAfterMs;
}
