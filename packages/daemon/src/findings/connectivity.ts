/**
 * Takes a snapshot of a running agent's connections to the other members of its cluster. The functions in `lag.ts` use
 * the snapshot to explain why replication has stalled, and can therefore be tested without a running agent.
 */
import type { NodeId } from "@patina/base";
import { systemNow } from "@patina/system";
import type { AgentDriver } from "../agent-driver.js";
import type { Connectivity } from "./lag.js";

export function connectivityOf(
  driver: Pick<AgentDriver, "agent" | "accepts" | "membership" | "database">,
): Connectivity {
  const { agent, membership, database } = driver;
  return {
    self: membership.self.nodeId,
    freshness: agent.freshness,
    members: agent.members(),
    reachable: agent.reachable(),
    unheard: membership.unheard,
    accepts: (address) => driver.accepts(address),
    workerOf: (node: NodeId) => database.workers.all().get(node),
    now: systemNow(),
  };
}
