/**
 * A region and the global tier tell each other which of their own hosts are revoked, so that both reject those hosts.
 * This file computes a short hash of the two lists, which a router includes in its response to each heartbeat of the
 * region. If the agent that sent the heartbeat (the region's publisher) computes a different hash, it exchanges the
 * full lists with the router. A cluster cannot revoke another cluster's hosts in this way.
 */
import { hashOf } from "@patina/api";
import { GLOBAL_CLUSTER } from "@patina/operator";
import type { Revocations } from "./revocations.js";

export function revokedDigest(revocations: Pick<Revocations, "hostsOf">, region: string): string {
  return hashOf(JSON.stringify([revocations.hostsOf(region), revocations.hostsOf(GLOBAL_CLUSTER)])).slice(0, 16);
}
