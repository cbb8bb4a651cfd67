/**
 * Detects that two databases have written under the same writer id (origin), for example after a disk was cloned. Both
 * would give their next transaction the same sequence number (version), so replicas would silently differ.
 *
 * A change therefore carries `chain`, a hash of its bytes and of the previous version's hash. A replica remembers each
 * origin's latest version and hash, which together are called a link. If version 7 came from the original and version 8
 * from the clone, the hash that the replica computes for 8 differs from the one that 8 carries.
 */
import type { Change } from "@patina/base";
import { nextLink } from "../log/hash-chain.ts";
import type { Origins } from "../log/origins.ts";

/** Checks the change against its origin's link, and stores it as the new link unless a later version is known. */
export function advanceHashChain(origins: Origins, change: Change): "intact" | "forked" | "unchecked" {
  const { origin, version, chain } = change;
  const previousLink = origins.latestHashLink(origin);
  const hasArrivedLate = previousLink !== undefined && previousLink.version >= version;
  if (hasArrivedLate) return "unchecked";

  // A change that a peer has rebuilt from its rows carries no hash, so the link becomes unknown.
  if (chain === undefined) {
    origins.setLatestHashLink(origin, undefined);
    return "unchecked";
  }
  origins.setLatestHashLink(origin, { version, chain });
  // The hash of version 8 can be recomputed only from the hash of version 7.
  if (previousLink?.version !== version - 1) return "unchecked";
  return nextLink(previousLink, change).chain === chain ? "intact" : "forked";
}
