/** Effects of a replica: frames to members, and effects that the agent passes on to its driver. */
import { type AppError, asAppError, type Change, type Heads, type NodeId } from "@patina/base";
import type { Frame, Interval } from "@patina/gossip";
import type { AgentEvent, Effect } from "../protocol.js";

export type ReplicaEffect =
  | { readonly kind: "frame"; readonly to: NodeId; readonly frame: Frame }
  /** Own changes for all members, sent directly or through relays. */
  | { readonly kind: "broadcast"; readonly changes: readonly Change[]; readonly isUrgent: boolean }
  /** Changes of another member, for the members within an interval. */
  | { readonly kind: "forward"; readonly changes: readonly Change[]; readonly interval: Interval }
  /** For a few random members. */
  | { readonly kind: "announce-heads"; readonly heads: Heads }
  | Extract<Effect, { kind: "wake" | "outcome" | "event" }>;

export function event(what: AgentEvent): { readonly kind: "event"; readonly event: AgentEvent } {
  return { kind: "event", event: what };
}

/** A busy store is no reason to stop the process. */
export function storeEvents(error: AppError): ReplicaEffect[] {
  return error.code === "store-busy" ? [] : [event({ kind: "store-failed", error })];
}

/** Runs `work` and returns its effects. If the store fails, the peer gets no answer, and asks again or elsewhere. */
export function orStoreEvents(work: () => ReplicaEffect[]): ReplicaEffect[] {
  try {
    return work();
  } catch (thrown) {
    return storeEvents(asAppError(thrown, "store-failed"));
  }
}
