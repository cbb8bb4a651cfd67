/**
 * The effects that the components of a `Replica` return instead of doing I/O. `Agent` turns frames and broadcasts into
 * writes to streams, and passes timers, write results and events on to the daemon. The helpers below turn database
 * errors into effects.
 */
import { type AppError, asAppError, type Change, type Heads, type NodeId } from "@patina/base";
import type { Frame, Interval } from "@patina/gossip";
import type { AgentEvent, Effect } from "../protocol.ts";

export type ReplicaEffect =
  | { readonly kind: "frame"; readonly to: NodeId; readonly frame: Frame }
  /** Sends this member's changes to all members, directly or through relays. */
  | { readonly kind: "broadcast"; readonly changes: readonly Change[]; readonly isUrgent: boolean }
  /** Relays another member's changes to the members whose hashed ids are in `interval`. */
  | { readonly kind: "forward"; readonly changes: readonly Change[]; readonly interval: Interval }
  /** Tells a few random members the latest version of these writers. */
  | { readonly kind: "announce-heads"; readonly heads: Heads }
  | Extract<Effect, { kind: "wake" | "outcome" | "event" }>;

export function event(what: AgentEvent): { readonly kind: "event"; readonly event: AgentEvent } {
  return { kind: "event", event: what };
}

/** Turns a database error into a `store-failed` event, which stops the process. A busy database causes no event. */
export function databaseErrorEffects(error: AppError): ReplicaEffect[] {
  return error.code === "store-busy" ? [] : [event({ kind: "store-failed", error })];
}

/**
 * Runs `work` and returns its effects. If the database fails, the peer gets no response, and asks again or elsewhere.
 */
export function catchDatabaseErrors(work: () => ReplicaEffect[]): ReplicaEffect[] {
  try {
    return work();
  } catch (thrown) {
    return databaseErrorEffects(asAppError(thrown, "store-failed"));
  }
}
