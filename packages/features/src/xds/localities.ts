/**
 * Converts a client's endpoint list into the localities of an xDS update. A locality is a group of addresses, usually
 * one region, with a priority and a weight. Clients send traffic to the first priority, split it by weight, and fail
 * over to later priorities. A region's `seats` are its capacity slots, and it gets traffic if it has any. Most rules
 * here exist because Envoy or gRPC would otherwise reject or misread the update.
 */
import { isIP, SocketAddress } from "node:net";
import { type ConsulName, type Endpoint, WEIGHTS } from "@patina/endpoints";
import { type CallerList, callerList, type KnownApp, type Question, type Viewpoint } from "@patina/placement";
import { type Locality, type RegionTargets, type Target, weightedLocalities } from "./weighted-localities.js";

interface ClientView extends Viewpoint {
  /** The client's region. If it is missing or unknown, regions are ordered from this agent's point of view. */
  readonly near: string | undefined;
  /** Resolves a host name. Clients reject a whole update if it contains even one host name. */
  readonly addressesOf: (name: string) => readonly string[];
}

/**
 * Returns undefined while the app's endpoints are unknown, because an empty list would fail all the client's requests.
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
function regionFilter(scope: ConsulName["scope"], client: ClientView): Question["regions"] {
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
  const byRegion = new Map<string, Required<Target>[]>();
  const listedAddresses = new Set<string>();
  const add = ({ region, host, port, weight = WEIGHTS.usual }: Endpoint, health: "healthy" | "unhealthy"): void => {
    if (port === undefined) return;
    const ip = ipOf(host, addressesOf);
    // gRPC rejects an update with a duplicate address, even if it is in two different regions.
    if (ip === undefined || listedAddresses.has(`${ip} ${port}`)) return;
    listedAddresses.add(`${ip} ${port}`);
    const targets = byRegion.get(region) ?? [];
    byRegion.set(region, targets);
    targets.push({ ip, port, isHealthy: health === "healthy", weight });
  };
  for (const endpoint of list.endpoints) add(endpoint, "healthy");
  // None of the host names has resolved, so treat the endpoints as unknown.
  if (byRegion.size === 0 && list.endpoints.some(({ port }) => port !== undefined)) return undefined;
  // List unreachable machines as unhealthy, so that Envoy moves part of their region's traffic to the next region. Skip
  // this if Patina itself splits the traffic between regions, or it would be moved twice.
  const regionsWithTraffic = list.regions.filter(({ seats }) => seats > 0).length;
  const unhealthyRegionsShareTraffic = rules.spills === true;
  const patinaSplitsTraffic = regionsWithTraffic > 1 || unhealthyRegionsShareTraffic;
  if (!patinaSplitsTraffic) {
    for (const { region, silent: unreachable } of list.regions) {
      if (byRegion.has(region)) for (const endpoint of unreachable) add(endpoint, "unhealthy");
    }
  }
  return Array.from(byRegion, ([region, targets]) => ({ region, targets }));
}

/**
 * Returns just one address per machine, so that all get the same share. IPv6 is normalised, so duplicates can be
 * detected.
 */
function ipOf(host: string, addressesOf: ClientView["addressesOf"]): string | undefined {
  const isNumeric = /^[\d.]+$|:/.test(host);
  const ips = isNumeric ? [host] : addressesOf(host);
  const [ipv4, ipv6] = [4, 6].map((version) => ips.find((ip) => isIP(ip) === version));
  return ipv4 ?? (ipv6 && new SocketAddress({ address: ipv6, family: "ipv6" }).address);
}

/**
 * Removes a lost region's machines while another region has healthy ones. Clients keep their connections to listed
 * machines, and a host that lost power resets those on the first request after it returns. The empty locality stays in
 * the list, or gRPC would keep its old contents for 15 minutes.
 */
function emptyLostRegions(regions: RegionTargets[], list: CallerList): RegionTargets[] {
  // `used` has the machines that would take the region's traffic, even if it gets none now. A lost region has none.
  const usable = new Set(list.regions.filter(({ used }) => used.length > 0).map(({ region }) => region));
  if (regions.every(({ region }) => !usable.has(region))) return regions;
  return regions.map(({ region, targets }) => ({ region, targets: usable.has(region) ? targets : [] }));
}
