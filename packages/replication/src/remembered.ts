/**
 * The record that a node saves to disk about each other member. After a restart, the node uses these records to find
 * its cluster again, and to keep counting how long a dead member has been away.
 */
import { isMember, type Member } from "@patina/membership";

export interface RememberedMember extends Member {
  /** How long the member had been down, as far as this node had observed. Absent if it was up. */
  readonly goneForMs?: number | undefined;
}

/** Validates a record that was read from disk. */
export function isRemembered(value: unknown): value is RememberedMember {
  if (!isMember(value)) return false;
  const { goneForMs = 0 } = value as { readonly goneForMs?: unknown };
  return typeof goneForMs === "number" && goneForMs >= 0;
}

/** Returns only the fields that describe the member, without `goneForMs`. */
export function memberOf({ nodeId, boot, incarnation, state, address, meta }: RememberedMember): Member {
  return { nodeId, boot, incarnation, state, address, meta };
}
