/**
 * Tells the API's guard which addresses mean this agent. A request names the host that it is meant for, and a signed
 * request can also name the port, so that the guard can reject requests that were meant for another server.
 */
import { hostname } from "node:os";
import { nameIn } from "@patina/api";
import { type Addressee, portOfUrl, sharedNameOf } from "@patina/security";
import type { DaemonConfig } from "../config/config.js";

/**
 * Whether a signed request was meant for another server on this host. For example, this agent advertises `iad-1:8080`,
 * and the request names `iad-1:9090`, where a second agent may listen. Only the advertised host name is checked,
 * because an address such as `lb:443` may be a load balancer in front of this agent.
 */
export function isForOtherPortOnHost({ advertise, address }: DaemonConfig["api"], { host, port }: Addressee): boolean {
  if (advertise === undefined || port === undefined) return false;
  const advertised = new URL(advertise);
  if (host !== advertised.hostname) return false;
  const isOwnPort = port === portOfUrl(advertised) || address.endsWith(`:${port}`);
  return !isOwnPort;
}

/** The host names, without ports, by which clients may call this agent. One is the cluster's, such as `patina-iad`. */
export function ownHostNames({ api, gossip, cluster }: DaemonConfig): ReadonlySet<string> {
  const advertised = api.advertise === undefined ? [] : [new URL(api.advertise).host];
  const hosts = [...advertised, api.address, gossip.advertise, hostname(), sharedNameOf(cluster.name), ...api.hosts];
  return new Set(hosts.flatMap((host) => nameIn(host) ?? []));
}
