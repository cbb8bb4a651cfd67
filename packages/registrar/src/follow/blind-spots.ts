/**
 * Detects two mistakes that make `patina register --from-consul` silently miss services. Its Consul token may not be
 * allowed to read all services, or it may be mirroring the Consul agent of another host. Consul responds with status
 * 200 in both cases, so the registrar looks for other signs, and reports a problem.
 */
import type { WorkerLocation } from "../worker-address.ts";
import type { Reply } from "./consul-api.ts";

/** `patina consul compare` recognises these problems by their prefix, so it must stay the same between releases. */
export const BLIND_SPOT = "Consul may have services on this host that Patina lacks: ";

export interface FollowingWorker {
  readonly name: string;
  /** `resolved` has the IP addresses of the worker's advertised host. */
  readonly place: Pick<WorkerLocation, "resolved">;
}

/**
 * What Consul's responses reveal. `isFiltered` means that its ACLs have hidden some results. `remoteIp` is Consul's IP
 * address, or undefined if that address belongs to this host.
 */
export interface ConsulAccess extends Pick<Reply, "isFiltered" | "remoteIp"> {
  /**
   * The name of Consul's node. With a token that may only read services, the name is known only if there is a check.
   */
  readonly node: string | undefined;
}

export function blindSpotsOf({ isFiltered, remoteIp, node }: ConsulAccess, { name, place }: FollowingWorker): string[] {
  // A remote address alone proves nothing, because Consul or the registrar may be running in a container on this host.
  const isOnThisHost =
    remoteIp === undefined || place.resolved.includes(remoteIp) || node?.toLowerCase() === name.toLowerCase();
  const tokenProblem = `the registrar's token is missing or may not read all services. Give it a token with service_prefix "" { policy = "read" }`;
  const hostProblem = `the registrar follows another host's Consul agent, at ${remoteIp}. Set CONSUL_HTTP_ADDR to this host's agent`;
  return [...(isFiltered ? [tokenProblem] : []), ...(isOnThisHost ? [] : [hostProblem])].map(
    (text) => BLIND_SPOT + text,
  );
}
