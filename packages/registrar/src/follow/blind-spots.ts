/** Consul answers with status 200 even if the token hides services or the agent belongs to another host, so the registrar checks for both. */
import type { WorkerPlace } from "../worker-address.js";
import type { Reply } from "./consul-api.js";

/** `patina consul compare` recognises these problems by their prefix, so it must stay the same between releases. */
export const BLIND_SPOT = "Consul may have services on this host that Patina lacks: ";

export interface FollowingWorker {
  readonly name: string;
  readonly place: Pick<WorkerPlace, "resolved">;
}

export interface Sight extends Pick<Reply, "isFiltered" | "remoteIp"> {
  /** The name of Consul's node. Without further rights, only a check reveals it. */
  readonly node: string | undefined;
}

export function blindSpotsOf({ isFiltered, remoteIp, node }: Sight, { name, place }: FollowingWorker): string[] {
  // If Consul or the registrar runs in a container, the host's own agent also has a remote address.
  const isOwn =
    remoteIp === undefined || place.resolved.includes(remoteIp) || node?.toLowerCase() === name.toLowerCase();
  const ofToken = `the registrar's token is missing or may not read all services. Give it a token with service_prefix "" { policy = "read" }`;
  const ofHost = `the registrar follows another host's Consul agent, at ${remoteIp}. Set CONSUL_HTTP_ADDR to this host's agent`;
  return [...(isFiltered ? [ofToken] : []), ...(isOwn ? [] : [ofHost])].map((text) => BLIND_SPOT + text);
}
