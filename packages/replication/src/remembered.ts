/** What a node stores about the other members for its next start. */
import { isMember, type Member } from "@patina/membership";

export interface Remembered extends Member {
  /** For a member that was down: how long, as far as this node could observe. */
  readonly goneForMs?: number | undefined;
}

export function isRemembered(value: unknown): value is Remembered {
  if (!isMember(value)) return false;
  const { goneForMs = 0 } = value as { readonly goneForMs?: unknown };
  return typeof goneForMs === "number" && goneForMs >= 0;
}

export function memberOf({ nodeId, boot, incarnation, state, address, meta }: Remembered): Member {
  return { nodeId, boot, incarnation, state, address, meta };
}
