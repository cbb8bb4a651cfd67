/**
 * When a member dies or leaves, the cluster records its departure, and stops counting it towards majorities. The record
 * is outdated if the member has since come back. To detect that, `ReturnedMembers` needs two facts, which this file
 * gathers: when the member last ran (`ranAtMs`), and whether it is certainly away now (`isGone`).
 */
import type { NodeId } from "@patina/base";
import type { PeerSelection } from "../peer-selection.js";
import type { DatabasePort } from "../ports.js";
import type { DepartedMember } from "./returned-members.js";
import type { Freshness } from "./verdict.js";
import type { Watermark } from "./watermark.js";

/** Leaves out the members that were removed from the cluster altogether (evicted). */
export function describeDepartedMembers(
  { database, peers }: { readonly database: DatabasePort; readonly peers: PeerSelection },
  watermarks: ReadonlyMap<NodeId, Watermark>,
  { late: overdueMembers, staleSinceMs }: Freshness,
): DepartedMember[] {
  const isReplicaFresh = staleSinceMs === undefined;
  // A watermark is the time up to which we have confirmed a member's writes, so the member was running at that time.
  return [...watermarks].flatMap(([node, { currentAtMs: ranAtMs }]) => {
    const departure = database.members.departure(node);
    if (departure === undefined || database.members.isNodeEvicted(node)) return [];
    // Gossip says that the member is down, and the confirmation of its writes is overdue too.
    const seemsDead = !peers.up().has(node) && overdueMembers.has(node);
    // That proves nothing while our replica is stale, as we may be the one that is cut off. A clean exit is certain.
    const isGone = (seemsDead && isReplicaFresh) || peers.member(node)?.state === "left";
    return { node, hlc: departure.hlc, ranAtMs, isGone };
  });
}
