/** Encodes a caller's list as the regions and addresses of one xDS update, within what Envoy and gRPC accept. */
import { isIP, SocketAddress } from "node:net";
import { type ConsulName, type Endpoint, WEIGHTS } from "@patina/endpoints";
import { type CallerList, callerList, type Known, type Question, type Viewpoint } from "@patina/placement";

interface Target {
  readonly ip: string;
  readonly port: number;
  readonly isHealthy: boolean;
  /** For Envoy, which ignores the weight of a locality. */
  readonly weight?: number;
}

export interface Locality {
  readonly region: string;
  readonly subZone?: string;
  /** gRPC refuses gaps between priorities. */
  readonly priority: number;
  /** For gRPC, which ignores the weight of a target. Without one, it accepts the update and fails every call. */
  readonly weight: number;
  readonly targets: readonly Target[];
}

/** A region's targets, each with its machine's own weight. */
type Regions = readonly (readonly [region: string, targets: readonly Required<Target>[]])[];

/** The weights of one priority add up to this. */
const WHOLE = 1_000_000;

interface ClientView extends Viewpoint {
  /** The client's region. Without a known one, the agent's own order counts. */
  readonly near: string | undefined;
  /** Clients refuse a whole update for one host name. */
  readonly addressesOf: (name: string) => readonly string[];
}

/** Undefined while nobody knows where the app runs, since an empty list fails every request. */
export function localitiesOf(
  known: Known,
  client: ClientView,
  { tags, scope }: Omit<ConsulName, "app"> = { tags: [], scope: "shared" },
): Locality[] | undefined {
  const { near, rules, addressesOf } = client;
  const list = callerList(known, { near, tags, regions: regionsOf(scope, client) }, client);
  if (list.endpoints === undefined) return undefined;
  const byRegion = new Map<string, Required<Target>[]>();
  const taken = new Set<string>();
  const add = ({ region, host, port, weight = WEIGHTS.usual }: Endpoint, isHealthy: boolean): void => {
    const ip = port === undefined ? undefined : ipOf(host, addressesOf);
    // gRPC refuses an address that comes twice, also in two regions.
    if (ip === undefined || port === undefined || taken.has(`${ip} ${port}`)) return;
    taken.add(`${ip} ${port}`);
    const targets = byRegion.get(region) ?? [];
    byRegion.set(region, targets);
    targets.push({ ip, port, isHealthy, weight });
  };
  for (const endpoint of list.endpoints) add(endpoint, true);
  if (byRegion.size === 0 && list.endpoints.some(({ port }) => port !== undefined)) return undefined; // No name has an address.
  // By the share of such machines, Envoy moves a part of a region's traffic to the next one. On top of seats, it would move it twice.
  const isOneRegion = list.regions.filter(({ seats }) => seats > 0).length <= 1;
  for (const { region, silent } of isOneRegion && rules.spills !== true ? list.regions : [])
    for (const endpoint of byRegion.has(region) ? silent : []) add(endpoint, false);
  const listed = withLostEmptied([...byRegion], list);
  if (!list.isPlain) return byShares(listed, list);
  return listed.map(([region, targets], priority) => {
    return { region, priority, weight: 1, targets: targets.map(({ weight: _equal, ...target }) => target) };
  });
}

function regionsOf(scope: ConsulName["scope"], { near, ownRegion, places }: ClientView): Question["regions"] {
  if (scope !== "own") return scope === "shared" ? undefined : [scope.region];
  const region = near !== undefined && places?.has(near) === true ? near : ownRegion;
  return region === undefined ? "first" : [region];
}

/**
 * Clients keep their connections to listed machines, and a host that has lost power resets them at the first request after its return.
 * So a lost region gets no machines while another has passing ones. Its locality stays, or gRPC would keep it unchanged for 15 minutes.
 */
function withLostEmptied(regions: Regions, list: CallerList): Regions {
  const inUse = new Set(list.regions.flatMap(({ region, used }) => (used.length > 0 ? region : [])));
  if (regions.every(([region]) => !inUse.has(region))) return regions;
  return regions.map(([region, targets]) => [region, inUse.has(region) ? targets : []]);
}

/**
 * The regions with seats come first together, and the others follow one by one. Machines of one weight form a locality. No weight is 0,
 * since Envoy would refuse the whole update, and no locality is in two priorities, since gRPC for Java would mix them up.
 */
function byShares(regions: Regions, list: CallerList): Locality[] {
  const shares = new Map(list.regions.flatMap((it) => (it.seats > 0 ? [[it.region, it.share] as const] : [])));
  const seated = regions.filter(([region]) => shares.has(region));
  const levels = [seated, ...regions.filter((it) => !seated.includes(it)).map((it) => [it])];
  return levels
    .filter((level) => level.length > 0)
    .flatMap((level, priority) =>
      level.flatMap(([region, all]): Locality[] => {
        const targets = all.filter(({ isHealthy }) => isHealthy);
        const unhealthy = all.flatMap((it) => (it.isHealthy ? [] : [{ ...it, weight: 1 }]));
        if (targets.length === 0) return [{ region, priority, weight: 1, targets }];
        const perWeight = (WHOLE * (shares.get(region) ?? 1)) / targets.reduce((sum, it) => sum + it.weight, 0);
        const groups = new Map<number, Target[]>();
        for (const target of targets) {
          const group = groups.get(target.weight) ?? [];
          groups.set(target.weight, group);
          group.push({ ...target, weight: Math.max(1, Math.round(perWeight * target.weight)) });
        }
        return [...groups].map(([own, group], at) => ({
          region,
          // The usual weight keeps the region's plain name, so clients keep those connections when a canary comes or goes.
          ...(own !== WEIGHTS.usual && groups.size > 1 && { subZone: `weight-${own}` }),
          priority,
          weight: group.length * (group[0]?.weight ?? 1),
          targets: at === 0 ? [...group, ...unhealthy] : group,
        }));
      }),
    );
}

/**
 * gRPC for C++ and Python keeps the connections even of an emptied locality for 15 minutes. A region therefore returns under another
 * name, which gets new connections.
 */
export class Returns {
  readonly #emptied = new Set<string>();
  readonly #returnedMs = new Map<string, number>();

  /** Call it with each list of one app. The time keeps names from repeating at another agent, or after a restart. */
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

/** One address for each machine, so that all get the same share. Its text is the same for all spellings. */
function ipOf(host: string, addressesOf: ClientView["addressesOf"]): string | undefined {
  const isNumeric = /^[\d.]+$|:/.test(host);
  const ips = isNumeric ? [host] : addressesOf(host);
  const [ipv4, ipv6] = [4, 6].map((version) => ips.find((ip) => isIP(ip) === version));
  return ipv4 ?? (ipv6 && new SocketAddress({ address: ipv6, family: "ipv6" }).address);
}
