/**
 * Takes a snapshot of a running agent's connections to the other members of its cluster. The health checks that explain
 * why replication has stalled read only this snapshot, so they can be tested without a running agent.
 */
import type { NodeId } from "@patina/base";
import { systemNow } from "@patina/system";
import type { AgentDriver } from "../agent-driver.ts";
import type { Connectivity } from "./lag.ts";

export function connectivityOf(
  driver: Pick<AgentDriver, "agent" | "restore" | "replica" | "wasLastDialAccepted" | "membership" | "database">,
): Connectivity {
  const { agent, membership, database, restore } = driver;
  // Two generations cannot gossip, which is no fault of the network.
  const isOfThisGeneration = (node: NodeId): boolean =>
    !restore.otherGeneration().some(({ nodeId }) => nodeId === node);
  return {
    isStale: driver.replica.is("stale"),
    freshness: { late: restore.freshness.late, stalled: restore.freshness.stalled.filter(isOfThisGeneration) },
    members: agent.members(),
    reachable: agent.reachable(), // Members with an open TCP connection.
    unheard: membership.unheard, // Members whose UDP datagrams are not arriving.
    wasLastDialAccepted: (address) => driver.wasLastDialAccepted(address),
    workerOf: (node: NodeId) => database.workers.all().get(node),
    now: systemNow(),
  };
}
