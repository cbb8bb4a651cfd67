/**
 * Converts a client's endpoint list into the localities of an xDS update. A locality is a group of addresses, usually
 * one region, with a priority and a weight. Clients send traffic to the first priority, split it by weight, and fail
 * over to later priorities. A region's `seats` are its capacity slots, and it gets traffic if it has any. Most rules
 * here exist because Envoy or gRPC would otherwise reject or misread the update.
 */
import { isIP, SocketAddress } from "node:net";
import { type ConsulName, type Endpoint, WEIGHTS } from "@patina/endpoints";
import { type CallerList, callerList, type KnownApp, type Question, type Viewpoint } from "@patina/placement";

interface Target {
  readonly ip: string;
  readonly port: number;
  readonly isHealthy: boolean;
  /** The weight that Envoy uses. It ignores the weight of a locality. */
  readonly weight?: number;
}

export interface Locality {
  readonly region: string;
  readonly subZone?: string;
  /** Priorities must be consecutive from 0, or gRPC rejects the update. */
  readonly priority: number;
  /**
   * The weight that gRPC uses; it ignores the weights of targets. If this is missing, it accepts the update but fails
   * every call.
   */
  readonly weight: number;
  readonly targets: readonly Target[];
}

/** A region's targets, each with its machine's own weight. */
type Regions = readonly (readonly [region: string, targets: readonly Required<Target>[]])[];

/** The weights of one priority add up to this. */
const WHOLE = 1_000_000;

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
  known: KnownApp,
  client: ClientView,
  { tags, scope }: Omit<ConsulName, "app"> = { tags: [], scope: "shared" },
): Locality[] | undefined {
  const { near, rules, addressesOf } = client;
  const list = callerList(known, { near, tags, regions: regionsOf(scope, client) }, client);
  if (list.endpoints === undefined) return undefined;
  const byRegion = new Map<string, Required<Target>[]>();
  const listedAddresses = new Set<string>();
  const add = ({ region, host, port, weight = WEIGHTS.usual }: Endpoint, isHealthy: boolean): void => {
    const ip = port === undefined ? undefined : ipOf(host, addressesOf);
    // gRPC rejects an update with a duplicate address, even if it is in two different regions.
    if (ip === undefined || port === undefined || listedAddresses.has(`${ip} ${port}`)) return;
    listedAddresses.add(`${ip} ${port}`);
    const targets = byRegion.get(region) ?? [];
    byRegion.set(region, targets);
    targets.push({ ip, port, isHealthy, weight });
  };
  for (const endpoint of list.endpoints) add(endpoint, true);
  // None of the host names has resolved, so treat the endpoints as unknown.
  if (byRegion.size === 0 && list.endpoints.some(({ port }) => port !== undefined)) return undefined;
  // List unreachable machines as unhealthy, so that Envoy moves part of their region's traffic to the next region. Skip
  // this if Patina itself splits the traffic between regions, or it would be moved twice.
  const isOneRegion = list.regions.filter(({ seats }) => seats > 0).length <= 1;
  if (isOneRegion && rules.spills !== true) {
    for (const { region, silent } of list.regions) {
      if (byRegion.has(region)) for (const endpoint of silent) add(endpoint, false);
    }
  }
  const listed = withLostEmptied([...byRegion], list);
  // A plain list needs no weights, so each region simply gets the next priority.
  if (!list.isPlain) return byShares(listed, list);
  return listed.map(([region, targets], priority) => {
    return { region, priority, weight: 1, targets: targets.map(({ weight: _equal, ...target }) => target) };
  });
}

/**
 * Converts a name's scope into a region filter. `shared` needs no filter. `own` means the client's region if it is
 * known, or else this agent's. A router has no region, so it uses the first region of the list.
 */
function regionsOf(scope: ConsulName["scope"], { near, ownRegion, places }: ClientView): Question["regions"] {
  if (scope !== "own") return scope === "shared" ? undefined : [scope.region];
  const region = near !== undefined && places?.has(near) === true ? near : ownRegion;
  return region === undefined ? "first" : [region];
}

/**
 * Removes a lost region's machines while another region has healthy ones. Clients keep their connections to listed
 * machines, and a host that lost power resets those on the first request after it returns. The empty locality stays in
 * the list, or gRPC would keep its old contents for 15 minutes.
 */
function withLostEmptied(regions: Regions, list: CallerList): Regions {
  const inUse = new Set(list.regions.flatMap(({ region, used }) => (used.length > 0 ? region : [])));
  if (regions.every(([region]) => !inUse.has(region))) return regions;
  return regions.map(([region, targets]) => [region, inUse.has(region) ? targets : []]);
}

/**
 * Builds weighted localities. The regions that share the traffic all get the first priority, and each other region gets
 * a priority of its own. Within a region, the machines of one weight form a locality. No weight is 0, or Envoy would
 * reject the whole update. No locality appears in two priorities, or gRPC for Java would mix them up.
 */
function byShares(regions: Regions, list: CallerList): Locality[] {
  const shares = new Map(list.regions.flatMap((it) => (it.seats > 0 ? [[it.region, it.share] as const] : [])));
  const withTraffic = regions.filter(([region]) => shares.has(region));
  const levels = [withTraffic, ...regions.filter((it) => !withTraffic.includes(it)).map((it) => [it])];
  return levels
    .filter((level) => level.length > 0)
    .flatMap((level, priority) =>
      level.flatMap(([region, regionTargets]): Locality[] => {
        const targets = regionTargets.filter(({ isHealthy }) => isHealthy);
        const unhealthy = regionTargets.flatMap((it) => (it.isHealthy ? [] : [{ ...it, weight: 1 }]));
        if (targets.length === 0) return [{ region, priority, weight: 1, targets }];
        // Divide the region's share between its healthy machines, in proportion to their own weights.
        const perWeight = (WHOLE * (shares.get(region) ?? 1)) / targets.reduce((sum, it) => sum + it.weight, 0);
        const groups = new Map<number, Target[]>();
        for (const target of targets) {
          const group = groups.get(target.weight) ?? [];
          groups.set(target.weight, group);
          group.push({ ...target, weight: Math.max(1, Math.round(perWeight * target.weight)) });
        }
        return [...groups].map(([machineWeight, group], at) => ({
          region,
          // Machines with the default weight get no sub-zone, so clients keep those connections when a canary comes or
          // goes.
          ...(machineWeight !== WEIGHTS.usual && groups.size > 1 && { subZone: `weight-${machineWeight}` }),
          priority,
          weight: group.length * (group[0]?.weight ?? 1),
          // The region's unhealthy machines are listed once, in its first locality.
          targets: at === 0 ? [...group, ...unhealthy] : group,
        }));
      }),
    );
}

/**
 * Gives a region a new sub-zone name when it returns after being lost, which makes clients open new connections. gRPC
 * for C++ and Python would otherwise reuse dead ones, because it keeps even an emptied locality's connections for 15
 * minutes.
 */
export class ReturnedRegions {
  readonly #emptied = new Set<string>();
  readonly #returnedMs = new Map<string, number>();

  /**
   * Call this with every list of one app. Names include the time, so they do not repeat on another agent or after a
   * restart.
   */
  named(localities: readonly Locality[], wallMs: number): Locality[] {
    return localities.map((locality) => {
      const { region, targets } = locality;
      if (targets.length === 0) this.#emptied.add(region);
      else if (this.#emptied.delete(region)) this.#returnedMs.set(region, wallMs);
      if (!this.#returnedMs.has(region)) return locality;
      const parts = [`return-${this.#returnedMs.get(region)}`, locality.subZone ?? []];
      return { ...locality, subZone: parts.flat().join("-") };
    });
  }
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
