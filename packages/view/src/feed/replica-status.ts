/** Translates a worker's replica state into the fields by which a feed's subscribers choose among workers. */
import type { ReplicaState } from "@patina/base";
import type { AgentStatus } from "../wire/messages.ts";

export function replicaStatus(
  replica: ReplicaState,
  nowMs: number,
): Pick<AgentStatus, "behind" | "unreached" | "stale_ms" | "uneven" | "unwritable"> {
  const { staleSinceMs } = replica;
  return {
    ...(!replica.may("serve") && { behind: true }),
    ...(replica.is("minority") && { unreached: 1 }),
    // Subscribers would take 0 for a current replica.
    ...(staleSinceMs !== undefined && { stale_ms: Math.max(1, Math.ceil(nowMs - staleSinceMs)) }),
    ...(replica.is("uneven") && { uneven: true }),
    ...(replica.is("unwritable") && { unwritable: true }),
  };
}
