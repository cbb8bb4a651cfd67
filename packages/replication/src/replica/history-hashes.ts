/**
 * Tells a peer that has just connected what this replica knows of the peer's own writes. The peer compares that with
 * its database, to find out whether its disk is an old copy.
 *
 * The transactions of each database id (origin) form a hash chain, so the latest link stands for the whole history.
 */
import type { NodeId } from "@patina/base";
import { LINKS_MAX } from "@patina/gossip";
import type { DatabasePort } from "../ports.js";
import type { ReplicaEffect } from "./replica-effect.js";

export function sendHistoryHashes(database: DatabasePort, peer: NodeId): ReplicaEffect[] {
  const links = database.held.originsOf(peer).flatMap((origin) => {
    const link = database.chains.latest(origin);
    return link === undefined ? [] : [{ origin, ...link }];
  });
  if (links.length === 0) return [];
  return [{ kind: "frame", to: peer, frame: { kind: "links", links: links.slice(-LINKS_MAX) } }];
}
