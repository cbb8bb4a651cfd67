/** Turns a placement into the regions and addresses of one xDS update, within what Envoy and gRPC accept. */
import { isIP, SocketAddress } from "node:net";
import { type Endpoint, type EndpointRules, isLastResort, listMachines } from "@patina/endpoints";
import { endpointList } from "@patina/view-io";
import type { Location, Placement } from "@patina/placement";

interface Target {
  readonly ip: string;
  readonly port: number;
  readonly isHealthy: boolean;
}

/** Its place in the list is its priority. gRPC refuses gaps between priorities. */
export interface Locality {
  readonly region: string;
  readonly subZone?: string;
  readonly targets: readonly Target[];
}

export interface Viewpoint {
  /** The client's region. Without a known one, the agent's own order counts. */
  readonly near: string | undefined;
  readonly places: ReadonlyMap<string, Location | undefined>;
  readonly rules: EndpointRules;
  /** Clients refuse a whole update for one host name. */
  readonly addressesOf: (name: string) => readonly string[];
}

/** Undefined while nobody knows where the app runs, since an empty list fails every request. */
export function localitiesOf(placement: Placement, viewpoint: Viewpoint): Locality[] | undefined {
  const { near, places, rules, addressesOf } = viewpoint;
  const query = { near, regions: undefined, maxAgeMs: Infinity, tags: [], nearest: undefined };
  const { endpoints: used } = endpointList(placement, query, { rules, places, seed: "" });
  if (used === undefined) return undefined;
  const byRegion = new Map<string, Target[]>();
  const taken = new Set<string>();
  const add = ({ region, host, port }: Endpoint, isHealthy: boolean): void => {
    const ip = port === undefined ? undefined : ipOf(host, addressesOf);
    // gRPC refuses an address that comes twice, also in two regions.
    if (ip === undefined || port === undefined || taken.has(`${ip} ${port}`)) return;
    taken.add(`${ip} ${port}`);
    const targets = byRegion.get(region) ?? [];
    byRegion.set(region, targets);
    targets.push({ ip, port, isHealthy });
  };
  for (const endpoint of used) add(endpoint, true);
  if (byRegion.size === 0 && used.some(({ port }) => port !== undefined)) return undefined; // No name has an address.
  // By the share of such machines, Envoy moves a part of a region's traffic to the next one.
  const machines = listMachines(placement.regions, rules);
  for (const machine of machines)
    if (machine.isStarted && isLastResort(machine.reason) && byRegion.has(machine.region)) add(machine, false);
  return withLostEmptied(
    [...byRegion].map(([region, targets]) => ({ region, targets })),
    new Set(machines.flatMap(({ region, isUsed }) => (isUsed ? region : []))),
  );
}

/**
 * Clients keep their connections to listed machines, and a host that has lost power resets them at the first request after its return.
 * So a lost region gets no machines while another has passing ones. Its locality stays, or gRPC would keep it unchanged for 15 minutes.
 */
function withLostEmptied(localities: Locality[], inUse: ReadonlySet<string>): Locality[] {
  const isLost = ({ region }: Locality): boolean => !inUse.has(region);
  return localities.every(isLost) ? localities : localities.map((it) => (isLost(it) ? { ...it, targets: [] } : it));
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
      return this.#returnedMs.has(region)
        ? { ...locality, subZone: `return-${this.#returnedMs.get(region)}` }
        : locality;
    });
  }
}

/** One address for each machine, so that all get the same share. Its text is the same for all spellings. */
function ipOf(host: string, addressesOf: Viewpoint["addressesOf"]): string | undefined {
  const isNumeric = /^[\d.]+$|:/.test(host);
  const ips = isNumeric ? [host] : addressesOf(host);
  const [ipv4, ipv6] = [4, 6].map((version) => ips.find((ip) => isIP(ip) === version));
  return ipv4 ?? (ipv6 && new SocketAddress({ address: ipv6, family: "ipv6" }).address);
}
