/**
 * A worker may be configured for a fleet without routers, although routers were added while it was down. It therefore
 * trusts that setting only once it is in touch with the rest of its region. These functions test whether it is.
 */
import type { Daemon } from "@patina/daemon";

export type Agent = Pick<Daemon, "freshness" | "hasCaughtUpWith" | "replica" | "members" | "nodeId" | "database">;
export type Peer = ReturnType<Agent["members"]>[number];

/** The roster lists the region's members whether they are running or not. */
export function isSoleMember(agent: Agent): boolean {
  return agent.database.members.roster().every((node) => node === agent.nodeId);
}

/**
 * Whether this worker knows, for each other member, either that it has that member's writes or that they are late.
 * Until then, the replica may count as current only because the worker has just started, and has noticed no lag yet.
 */
export function isLagMeasured(agent: Agent, runningPeers: readonly Peer[]): boolean {
  const isMeasured = (node: string): boolean => agent.hasCaughtUpWith(node) || agent.freshness.late.has(node);
  return othersThatMayRun(agent, runningPeers).every(isMeasured);
}

/** A member may be running if the database or gossip says so, unless it has announced that it left. */
function othersThatMayRun(agent: Agent, runningPeers: readonly Peer[]): string[] {
  const left = new Set(agent.members().flatMap(({ nodeId, state }) => (state === "left" ? nodeId : [])));
  const presentInDatabase = agent.database.members.voters();
  const presentInGossip = runningPeers.map(({ nodeId }) => nodeId);
  return [...presentInDatabase, ...presentInGossip].filter((node) => node !== agent.nodeId && !left.has(node));
}
