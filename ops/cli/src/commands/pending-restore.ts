/** Names a restore or a rollback that is decided, and that a cluster's agents have yet to follow. */
import { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";

const ANSWER_WITHIN_MS = 2000;

/** Undefined without one. Also if the store does not answer, which has a finding of its own. */
export async function pendingRestoreAt(api: string, cluster: string): Promise<string | undefined> {
  const client = new PatinaClient(api, { timeoutMs: ANSWER_WITHIN_MS });
  const { pending = null } = (await client.call(API.getPendingRestore).catch(() => undefined)) ?? {};
  if (pending === null) return undefined;
  const then = "Its agents restart from that generation's checkpoint within a minute, and put later writes aside";
  return `${openedText(cluster, pending)}. ${then}`;
}

export function openedText(
  cluster: string,
  { generation, by, reason, at }: { generation: number; by: string; reason: string; at: string | null },
): string {
  return `a restore of ${cluster} is pending: ${by} opened generation ${generation}${at === null ? "" : ` at ${at}`} (${reason})`;
}
