/**
 * When a member dies or leaves, the cluster records its departure, and stops counting it towards majorities. This file
 * gathers the evidence from which `ReturnedMembers` decides whether such a member has come back.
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
  { late, staleSinceMs }: Freshness,
): DepartedMember[] {
  const isReplicaFresh = staleSinceMs === undefined;
  // A watermark is the time up to which we have confirmed a member's writes, so the member was running at that time.
  return [...watermarks].flatMap(([node, { currentAtMs: ranAtMs }]) => {
    const departure = database.members.departure(node);
    if (departure === undefined || database.members.isNodeEvicted(node)) return [];
    // A late member's confirmation is overdue. That says little while our replica is stale, as we may be cut off.
    const isDownAndLate = !peers.up().has(node) && late.has(node);
    const isGone = (isDownAndLate && isReplicaFresh) || peers.member(node)?.state === "left";
    return { node, hlc: departure.hlc, ranAtMs, isGone };
  });
}
