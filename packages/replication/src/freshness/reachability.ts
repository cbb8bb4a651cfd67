/**
 * When a member's writes are overdue at this agent (the member is "late"), the cause matters. An unreachable member may
 * still be writing behind a network partition, whereas one that has exited cannot be. This file tells the cases apart.
 * A `Watermark` is the state of this agent's lag measurement for one member.
 */
import { isUpFor, type NodeId } from "@patina/base";
import type { Member } from "@patina/membership";
import { isUp } from "../peer-selection.js";
import type { MeasuringAgent } from "./measured-members.js";
import type { LateMember } from "./verdict.js";
import type { Watermark } from "./watermark.js";

/**
 * Classifies a late member:
 *
 * - `ended`: it is unknown, or its exit was detected and gossip no longer lists it as alive.
 * - `asked`: this agent can ask it directly, and gossip lists it as alive or merely suspect.
 * - `silent`: any other member, which may still be writing.
 */
export function reachabilityOf(
  agent: MeasuringAgent,
  node: NodeId,
  { hasEnded: wasExitDetected }: Watermark,
  directPeers: ReadonlySet<NodeId>,
): LateMember["kind"] {
  const member = findMember(agent, node);
  if (member === undefined) return "ended";
  const isAlive = isUpFor("work", member.state);
  if (!isAlive && wasExitDetected === true) return "ended";
  const isAliveOrSuspected = isUp(member);
  return directPeers.has(node) && isAliveOrSuspected ? "asked" : "silent";
}

/** Whether this agent is waiting for the member, and the member's host has refused a connection. */
export function isRefusingConnections(agent: MeasuringAgent, node: NodeId, watermark: Watermark): boolean {
  const isAwaited = watermark.outstandingSinceMs !== undefined;
  if (!isAwaited) return false;
  const address = findMember(agent, node)?.address;
  return address !== undefined && agent.streams.foundNoListenerAt(address);
}

function findMember({ peers }: MeasuringAgent, node: NodeId): Member | undefined {
  return peers.member(node) ?? peers.former().find(({ nodeId }) => nodeId === node);
}
