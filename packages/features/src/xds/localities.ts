/**
 * Converts a client's endpoint list into the localities of an xDS update. A locality is a group of addresses, usually
 * one region, with a priority and a weight. Clients send traffic to the first priority, split it by weight, and fail
 * over to later priorities. For example, a client in iad may get iad's machines at priority 0, and fra's at priority 1.
 *
 * `callerList` chooses the machines and orders the regions for the client. This file adapts its result to xDS.
 */
import type { ConsulName } from "@patina/endpoints";
import { type CallerList, callerList, type KnownApp, type EndpointSelection, type Viewpoint } from "@patina/placement";
import { LocalityTargets } from "./locality-targets.ts";
import { type Locality, type RegionTargets, weightedLocalities } from "./weighted-localities.ts";

interface ClientView extends Viewpoint {
  /** The client's region. If it is missing or unknown, regions are ordered from this agent's point of view. */
  readonly near: string | undefined;
  /** Resolves a host name. Clients reject a whole update if it contains even one host name. */
  readonly addressesOf: (name: string) => readonly string[];
}

/**
 * Returns undefined while the app's endpoints are unknown, because an empty list would fail all the client's requests.
 * `tags` and `scope` narrow the list if the client asked for a name such as `primary.web.service.fra.consul`.
 */
export function localitiesOf(
  app: KnownApp,
  client: ClientView,
  { tags, scope }: Omit<ConsulName, "app"> = { tags: [], scope: "shared" },
): Locality[] | undefined {
  const list = callerList(app, { near: client.near, tags, regions: regionFilter(scope, client) }, client);
  const targetsByRegion = collectTargets(list, client);
  if (targetsByRegion === undefined) return undefined;
  const regions = emptyLostRegions(targetsByRegion, list);
  // A list is plain if one region gets all the traffic, and the machines within each region have equal weights.
  const needsWeights = !list.isPlain;
  if (needsWeights) return weightedLocalities(regions, list);
  // Without weights, each region simply gets the next priority.
  return regions.map(({ region, targets }, priority) => {
    return { region, priority, weight: 1, targets: targets.map(({ weight: _equal, ...target }) => target) };
  });
}

/**
 * The name that a client requests has a scope: all regions (`shared`), the local region (`own`), or one named region.
 * This returns the matching filter, or undefined for no filter.
 */
function regionFilter(scope: ConsulName["scope"], client: ClientView): EndpointSelection["regions"] {
  if (scope === "shared") return undefined;
  if (scope !== "own") return [scope.region];
  // `own` means the client's region if it is known, or else this agent's.
  const { near: clientRegion, ownRegion: agentRegion, places: knownRegions } = client;
  if (clientRegion !== undefined && knownRegions?.has(clientRegion) === true) return [clientRegion];
  // A router has no region, so it uses the first region of the list.
  return agentRegion === undefined ? "first" : [agentRegion];
}

/** Groups the endpoints that have an IP address and a port by region. Undefined if the endpoints are unknown. */
function collectTargets(list: CallerList, { rules, addressesOf }: ClientView): RegionTargets[] | undefined {
  if (list.endpoints === undefined) return undefined;
  const targets = new LocalityTargets(addressesOf);
  for (const endpoint of list.endpoints) targets.add(endpoint, "healthy");
  // `add` skips an endpoint without a port or an IP address. So if one with a port was skipped, its name is unresolved.
  const areAllNamesUnresolved = targets.isEmpty && list.endpoints.some(({ port }) => port !== undefined);
  if (areAllNamesUnresolved) return undefined;

  // List unreachable machines as unhealthy, so that Envoy moves part of their region's traffic to the next region. Skip
  // this if Patina itself splits the traffic between regions, or it would be moved twice.
  if (!doesPatinaSplitTraffic(list, rules)) {
    for (const { region, silent: unreachable } of list.regions) {
      if (!targets.hasRegion(region)) continue;
      for (const endpoint of unreachable) targets.add(endpoint, "unhealthy");
    }
  }
  return targets.byRegion();
}

function doesPatinaSplitTraffic(list: CallerList, rules: ClientView["rules"]): boolean {
  const regionsWithTraffic = list.regions.filter(({ seats: trafficShare }) => trafficShare > 0);
  // With the setting `spills`, a region whose machines are mostly unhealthy shares its traffic with its neighbours.
  return regionsWithTraffic.length > 1 || rules.spills === true;
}

/**
 * Removes the machines of an unreachable ("lost") region, provided that another region has healthy machines.
 *
 * Suppose that fra loses power. If its machines stayed listed, clients would keep their dead connections to them, and
 * the first request on each would fail when fra returns. fra itself stays in the list as an empty locality, because
 * gRPC keeps the contents of a removed locality for 15 minutes.
 */
function emptyLostRegions(regions: RegionTargets[], list: CallerList): RegionTargets[] {
  // `used` has the machines that would take the region's traffic, even if it gets none now. A lost region has none.
  const usable = new Set(list.regions.filter(({ used }) => used.length > 0).map(({ region }) => region));
  if (regions.every(({ region }) => !usable.has(region))) return regions;
  return regions.map(({ region, targets }) => ({ region, targets: usable.has(region) ? targets : [] }));
}
