/**
 * Defines the record that the membership protocol keeps and gossips about each node, and validates its fields.
 *
 * Records about the same node are totally ordered, and the greater one wins. All nodes that have received the same
 * records therefore keep the same one, regardless of the order of arrival.
 *
 *   order of comparison │ reason
 *   ────────────────────┼───────────────────────────────────────────────────────────────────────────────────────
 *   1 boot              │ a restarted process wins over every record of the previous one
 *   2 incarnation       │ only the node itself increases it, to refute a claim that it is suspect or dead
 *   3 rank of the state │ alive < suspect < dead < left: such a claim holds until the node refutes it
 *   4 address, then api │ these differ within one boot only if the node was cloned; all members must still agree
 *
 * This is the order of Das, Gupta and Motivala, "SWIM", 2002, section 4.2, with the boot number added in front.
 */
import { isNodeId, isUpFor, type MemberState, type NodeId } from "@patina/base";
import { isAddress } from "./address-syntax.ts";

export interface MemberMeta {
  /** Where the node serves HTTP, e.g. `http://127.0.0.1:4001`. */
  readonly api: string;
}

export type { MemberState };

export interface Member {
  readonly nodeId: NodeId;
  /** Increases with every start of the node's process. It is saved to disk before the first datagram is sent. */
  readonly boot: number;
  readonly incarnation: number;
  readonly state: MemberState;
  /** `host:port` for datagrams and streams, as the node itself advertises it. */
  readonly address: string;
  readonly meta: MemberMeta;
}

const RANKS: Readonly<Record<MemberState, number>> = { alive: 0, suspect: 1, dead: 2, left: 3 };

/** Positive if `a` wins over `b`, and 0 only if they are equal. Both must be about the same node. */
export function compareMembers(a: Member, b: Member): number {
  if (a.boot !== b.boot) return a.boot - b.boot;
  if (a.incarnation !== b.incarnation) return a.incarnation - b.incarnation;
  if (a.state !== b.state) return RANKS[a.state] - RANKS[b.state];
  if (a.address !== b.address) return a.address < b.address ? -1 : 1;
  if (a.meta.api !== b.meta.api) return a.meta.api < b.meta.api ? -1 : 1;
  return 0;
}

/** Returns the record that wins. The operation is commutative, associative and idempotent. */
export function mergeMembers(a: Member, b: Member): Member {
  return compareMembers(a, b) >= 0 ? a : b;
}

/** Whether the node is dead or has left. Its record is then kept as a tombstone, so delayed gossip cannot revive it. */
export function isGone(member: Member): boolean {
  return !isUpFor("presence", member.state);
}

/** Whether a value read from a file is a valid record. */
export function isMember(value: unknown): value is Member {
  const { nodeId, boot, incarnation, state, address, meta } = (value ?? {}) as Partial<Record<keyof Member, unknown>>;
  if (typeof nodeId !== "string" || !isNodeId(nodeId)) return false;
  if (typeof address !== "string" || !isAddress(address)) return false;
  if (typeof state !== "string" || !Object.hasOwn(RANKS, state)) return false;
  if (!Number.isSafeInteger(boot) || !Number.isSafeInteger(incarnation)) return false;
  if (typeof meta !== "object" || meta === null) return false;
  return "api" in meta && typeof meta.api === "string";
}
