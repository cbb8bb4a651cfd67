/** What `Switch` is told, what it asks for, and what it remembers. */
import type { Peer, PollAnswer, Sighting } from "./peers.ts";
import type { Restore, Stage } from "./stages.ts";

/** A restore that a command has uploaded, but not yet committed. */
export interface Plan {
  readonly generation: number;
  readonly checkpoint: string;
}

export type SwitchInput<R extends Restore, P extends Plan> =
  | { readonly kind: "tick" }
  /** A command asks for a stage, or asks how it is coming along. */
  | { readonly kind: "plan"; readonly plan: P }
  | { readonly kind: "abandon"; readonly checkpoint: string }
  /** The store has a later generation than the agent's. This is the only input that leads to a switch. */
  | { readonly kind: "read"; readonly restore: R }
  /** The effect `look` has ended. If it has found a restore, `read` came first, and there is no `cause`. */
  | { readonly kind: "looked"; readonly cause?: string; readonly isEmpty?: boolean }
  /** The effect `build` has ended, with a `cause` if it failed. */
  | { readonly kind: "built"; readonly id: number; readonly cause: string | undefined }
  /** The effect `switch` has ended. With a `cause`, the agent is running on its old database. */
  | { readonly kind: "switched"; readonly cause: string | undefined }
  /** A peer that has read this generation in its store is polling this agent. */
  | { readonly kind: "asked"; readonly generation: number }
  | { readonly kind: "polled"; readonly node: string; readonly answer: PollAnswer };

export type SwitchEffect<R extends Restore, P extends Plan> =
  /** Builds a stage, and deletes any other. */
  | { readonly kind: "build"; readonly id: number; readonly target: { readonly plan: P } | { readonly restore: R } }
  /** Stops any build, and deletes the stage. */
  | { readonly kind: "discard" }
  /** Looks for a later generation in the store. */
  | { readonly kind: "look" }
  /** Closes the database, puts the stage in its place, and opens it. */
  | { readonly kind: "switch"; readonly restore: R }
  /** Notes on disk whether this agent acknowledges writes that nobody meant to revert. */
  | { readonly kind: "mark"; readonly isMarked: boolean }
  | { readonly kind: "poll"; readonly node: string; readonly generation: number };

/** What the running agent measures. */
export interface SwitchFacts {
  /** The other known agents, one for each address, in an order that differs between agents. */
  readonly peers: readonly Peer[];
  /** All members of the agent's generation, whether or not they respond. */
  readonly roster: readonly string[];
  /** What the writers have yet to do after a switch: renew their leases, write their rows again, or nothing. */
  readonly writers: "leases" | "rows" | "nothing";
}

/** An agent has room for one stage. */
export interface Build {
  readonly id: number;
  readonly generation: number;
  readonly checkpoint: string | undefined;
  readonly state: "building" | "ready" | "failed";
  /** When a command last asked for it. Undefined if its restore is committed. */
  readonly wantedMs: number | undefined;
}

/** It is plain data, so that a search can copy and compare it. */
export interface SwitchState<R extends Restore> {
  readonly self: string;
  /** That of the database in use. */
  generation: number;
  stage: Stage<R>;
  build: Build | undefined;
  lastBuildId: number;
  /** When a peer last spoke of a generation that this agent has not read in the store. */
  heardMs: number | undefined;
  isLooking: boolean;
  /** Peers cannot make the agent look at its store before this time. */
  lookAtMs: number;
  failedLooks: number;
  isMarked: boolean;
  /** When the agent last switched, for as long as its peers may be following. */
  switchedMs: number | undefined;
  /** Whether its replica lacks an unknown number of its cluster's apps. */
  isUnsettled: boolean;
  sightings: Record<string, Sighting>;
  /** When each peer may be polled again. It is null while a poll is under way. */
  pollAtMs: Record<string, number | null>;
}

/** What the rest of the agent sees of the switch. */
export interface Outlook {
  /** The agent refuses writes, because they would be reverted. */
  readonly isSwitching: boolean;
  /** The switch is expected within moments, so a write is worth holding. */
  readonly isImminent: boolean;
  readonly isLeftBehind: boolean;
  readonly isSettling: boolean;
  /** What `/readyz` reports. */
  readonly progress: "downloading" | "settling" | undefined;
  /** Why the agent cannot apply the restore that it has read. */
  readonly blocked: { readonly generation: number; readonly cause: string } | undefined;
  /** Why it cannot read the restore to which its peers have switched. */
  readonly whyUnread: string | undefined;
}
