/**
 * Tells the API's guard which addresses mean this agent. A request names the host that it is meant for, and a signed
 * request can also name the port, so that the guard can reject requests that were meant for another server.
 */
import { hostname } from "node:os";
import { nameIn } from "@patina/api";
import { type Addressee, canonicalHost, portOfUrl, sharedNameOf } from "@patina/security";
import type { DaemonConfig } from "../config/config.ts";

/**
 * Returns a test of whether a signed request was meant for another server on this host. For example, this agent
 * advertises `iad-1:8080`, and the request names `iad-1:9090`, where a second agent may listen. Only the advertised
 * host name is checked, because an address such as `lb:443` may be a load balancer in front of this agent.
 */
export function otherPortCheck({ advertise, address }: DaemonConfig["api"]): (addressee: Addressee) => boolean {
  if (advertise === undefined) return () => false;
  const advertised = new URL(advertise);
  const { hostname: ownHost } = advertised;
  const ownPort = portOfUrl(advertised);
  return ({ host, port }) =>
    port !== undefined && host === ownHost && port !== ownPort && !address.endsWith(`:${port}`);
}

/** The host names, without ports, by which clients may call this agent. One is the cluster's, such as `patina-iad`. */
export function ownHostNames({ api, gossip, cluster }: DaemonConfig): ReadonlySet<string> {
  const advertised = api.advertise === undefined ? [] : [new URL(api.advertise).host];
  // Many agents listen on the same wildcard address, so a header that was signed for it would work at all of them.
  const isWildcard = ["0.0.0.0", "::"].includes(canonicalHost(nameIn(api.address) ?? "") ?? "");
  const listening = isWildcard ? [] : [api.address];
  const hosts = [...advertised, ...listening, gossip.advertise, hostname(), sharedNameOf(cluster.name), ...api.hosts];
  return new Set(hosts.flatMap((host) => nameIn(host) ?? []));
}
