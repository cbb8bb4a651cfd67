/**
 * Asks an agent whether its cluster has a pending restore. A restore or rollback is pending once it is recorded in the
 * checkpoint store, until the cluster's agents have restarted from it. `patina status` and `patina events` report this.
 */
import { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import type { ClusterFacts } from "@patina/health";

const TIMEOUT_MS = 2000;

/** Returns undefined if no restore is pending, or if the request fails. An unreachable store is reported separately. */
export async function pendingRestoreAt(api: string): Promise<ClusterFacts["pendingRestore"]> {
  const client = new PatinaClient(api, { timeoutMs: TIMEOUT_MS });
  return (await client.call(API.getPendingRestore).catch(() => undefined))?.pending ?? undefined;
}
