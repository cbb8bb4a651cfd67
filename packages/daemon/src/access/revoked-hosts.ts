/**
 * A region and the global tier tell each other which of their own hosts are revoked. The answer to each heartbeat has a digest of both
 * lists, and the border exchanges the lists when its own digest differs. No cluster can revoke a host of another one in this way.
 */
import { hashOf } from "@patina/api";
import { GLOBAL_CLUSTER } from "@patina/operator";
import type { Revocations } from "./revocations.js";

export function revokedDigest(revocations: Pick<Revocations, "hostsOf">, region: string): string {
  return hashOf(JSON.stringify([revocations.hostsOf(region), revocations.hostsOf(GLOBAL_CLUSTER)])).slice(0, 16);
}
