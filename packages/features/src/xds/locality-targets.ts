/**
 * Turns an app's endpoints into the addresses (targets) that xDS clients accept, grouped by region. Clients reject a
 * whole update if it has a host name, and gRPC also rejects duplicates, even in different regions. For example, if
 * `web-1` resolves to 10.0.0.7, the endpoints `web-1:80` and `10.0.0.7:80` become one target.
 */
import { isIP, SocketAddress } from "node:net";
import { type Endpoint, WEIGHTS } from "@patina/endpoints";
import type { RegionTargets, Target } from "./weighted-localities.ts";

type Resolver = (name: string) => readonly string[];

export class LocalityTargets {
  readonly #addressesOf: Resolver;
  readonly #byRegion = new Map<string, Required<Target>[]>();
  readonly #listedAddresses = new Set<string>();

  constructor(addressesOf: Resolver) {
    this.#addressesOf = addressesOf;
  }

  get isEmpty(): boolean {
    return this.#byRegion.size === 0;
  }

  hasRegion(region: string): boolean {
    return this.#byRegion.has(region);
  }

  /** Skips an endpoint that has no port, whose name has not resolved, or whose address is already listed. */
  add({ region, host, port, weight = WEIGHTS.usual }: Endpoint, health: "healthy" | "unhealthy"): void {
    if (port === undefined) return;
    const ip = ipOf(host, this.#addressesOf);
    if (ip === undefined || this.#listedAddresses.has(`${ip} ${port}`)) return;
    this.#listedAddresses.add(`${ip} ${port}`);
    const targets = this.#byRegion.get(region) ?? [];
    targets.push({ ip, port, isHealthy: health === "healthy", weight });
    this.#byRegion.set(region, targets);
  }

  byRegion(): RegionTargets[] {
    return Array.from(this.#byRegion, ([region, targets]) => ({ region, targets }));
  }
}

/** Picks one address per machine, so that all get the same share. IPv6 is normalised, to detect duplicates. */
function ipOf(host: string, addressesOf: Resolver): string | undefined {
  const isNumeric = /^[\d.]+$|:/.test(host);
  const ips = isNumeric ? [host] : addressesOf(host);
  const [ipv4, ipv6] = [4, 6].map((version) => ips.find((ip) => isIP(ip) === version));
  return ipv4 ?? (ipv6 && new SocketAddress({ address: ipv6, family: "ipv6" }).address);
}
