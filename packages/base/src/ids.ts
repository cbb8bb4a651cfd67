/**
 * The ids of nodes, databases and clusters. A node is one agent as a member of its cluster, and keeps its `NodeId`
 * permanently on its disk. A database file has a `DbId`, and a new or restored file always gets a new one.
 *
 * Together, the two ids form an origin, under which the database numbers its transactions (its versions). Because a
 * restore creates a new origin, no origin issues the same version number twice.
 */
import { assert } from "./assert.ts";
import { hash32 } from "./hash.ts";

/** 128 bits as 32 lower-case hex digits. */
export type NodeId = string;
/** 64 bits as 16 lower-case hex digits. */
export type DbId = string;
/** Identifies a writer: the node id's 32 hex digits, followed by the database id's 16. */
export type OriginId = string;

export const NODE_ID_LENGTH = 32;
export const ORIGIN_ID_LENGTH = 48;

/**
 * A cluster and its generation. A rollback or restore of the whole region increases the generation, and members reject
 * peers from any other generation.
 */
export interface ClusterId {
  readonly name: string;
  readonly generation: number;
}

export function originId(node: NodeId, db: DbId): OriginId {
  const origin = node + db;
  assert(isHex(origin, ORIGIN_ID_LENGTH), "an origin is 48 hex digits");
  return origin;
}

export function originNode(origin: OriginId): NodeId {
  return origin.slice(0, NODE_ID_LENGTH);
}

export function isNodeId(text: string): boolean {
  return isHex(text, NODE_ID_LENGTH);
}

/** A 32-bit tag that identifies the cluster in a datagram's header. It detects misconfiguration, but not attacks. */
export function clusterTag(cluster: ClusterId): number {
  return hash32(`${cluster.name}#${cluster.generation}`);
}

export function sameCluster(a: ClusterId, b: ClusterId): boolean {
  return a.name === b.name && a.generation === b.generation;
}

function isHex(text: string, length: number): boolean {
  return text.length === length && /^[0-9a-f]+$/.test(text);
}
