/**
 * A region and the routers (the global index servers) are separate clusters that call each other, so each must learn
 * which hosts the other has revoked. A cluster can report only its own hosts.
 *
 * This short hash of both lists shows cheaply whether the two sides agree. A router sends it in response to each of the
 * region's heartbeats. If the region computes a different hash, the two exchange their full lists.
 */
import { hashOf } from "@patina/api";
import { GLOBAL_CLUSTER } from "@patina/operator";
import type { Revocations } from "./revocations.ts";

export function revokedDigest(revocations: Pick<Revocations, "hostsOf">, region: string): string {
  return hashOf(JSON.stringify([revocations.hostsOf(region), revocations.hostsOf(GLOBAL_CLUSTER)])).slice(0, 16);
}
