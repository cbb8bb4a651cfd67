/** Names a restore or a rollback that is decided, and that a cluster's agents have yet to follow. */
import { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import type { ClusterFacts } from "@patina/health";

const ANSWER_WITHIN_MS = 2000;

/** Undefined without one. Also if the store does not answer, which has a finding of its own. */
export async function pendingRestoreAt(api: string): Promise<ClusterFacts["pendingRestore"]> {
  const client = new PatinaClient(api, { timeoutMs: ANSWER_WITHIN_MS });
  return (await client.call(API.getPendingRestore).catch(() => undefined))?.pending ?? undefined;
}
