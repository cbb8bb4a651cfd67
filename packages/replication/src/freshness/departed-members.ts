/**
 * When a member dies or shuts down, the cluster records its departure, and stops counting it towards majorities. If the
 * member comes back, it must count again at once, even before it has withdrawn that record. This file gathers the facts
 * from which the caller detects such a return:
 *
 * - `hlc`: the timestamp of the departure record;
 * - `ranAtMs`: the latest time at which the member is known to have been running;
 * - `isGone`: whether the member is not running now, so that the record is right even if it was back for a while.
 */
import type { NodeId } from "@patina/base";
import type { PeerSelection } from "../peer-selection.js";
import type { DatabasePort } from "../ports.js";
import type { DepartedMember } from "./returned-members.js";
import type { Freshness } from "./verdict.js";
import type { Watermark } from "./watermark.js";

/** `watermarks` has this agent's measurement of each member's replication lag. Evicted members are left out. */
export function describeDepartedMembers(
  { database, peers }: { readonly database: DatabasePort; readonly peers: PeerSelection },
  watermarks: ReadonlyMap<NodeId, Watermark>,
  { late: overdueMembers, staleSinceMs }: Freshness,
): DepartedMember[] {
  const isReplicaFresh = staleSinceMs === undefined;
  // `currentAtMs` is the time of the member's last confirmed lag measurement, so the member was running at that time.
  return [...watermarks].flatMap(([node, { currentAtMs: ranAtMs }]) => {
    const departure = database.members.departure(node);
    if (departure === undefined || database.members.isNodeEvicted(node)) return [];
    // A member seems dead if failure detection reports it as down, and its lag measurement is overdue.
    const seemsDead = !peers.up().has(node) && overdueMembers.has(node);
    // If this replica is stale, this agent may itself be cut off, and running members would seem dead too. The state
    // `left` needs no such caution, because it means that the member announced its shutdown.
    const isGone = (seemsDead && isReplicaFresh) || peers.member(node)?.state === "left";
    return { node, hlc: departure.hlc, ranAtMs, isGone };
  });
}
