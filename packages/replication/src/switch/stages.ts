/**
 * The stages through which an agent passes when an operator restores its cluster.
 *
 *   current     It knows of no later generation. It may have a stage for a restore that is not committed yet.
 *   asking      A peer has spoken of a later generation, which the agent has yet to find in its store.
 *   staging     It has read the restore in the store, and builds the new database while it serves the old one.
 *   switching   It closes the old database, and opens the new one. Its clients wait.
 *   blocked     Staging or switching has failed. It serves the old database, and retries.
 *   settling    It serves the new database, while its peers and the holders of leases reconnect.
 */
import { retryPauseMs } from "./limits.ts";

/** A restore as the store records it. */
export interface Restore {
  readonly generation: number;
  /** The id of the initial checkpoint. Undefined if the generation began empty, or its record is lost. */
  readonly checkpoint: string | undefined;
  /** The node ids of the agents that were running at the commit. */
  readonly running: readonly string[];
}

/** What an agent knows about a restore that it has read, but not yet applied. */
export interface Pending<R> {
  readonly restore: R;
  readonly learnedMs: number;
  /** Since when the agent has known that a peer has switched. */
  readonly leftBehindMs: number | undefined;
  readonly failures: number;
}

export type Stage<R> =
  | { readonly name: "current" }
  | {
      readonly name: "asking";
      readonly sinceMs: number;
      /** Why the last look at the store has not found the restore. */
      readonly cause: string | undefined;
      /** When the peers last confirmed that they have left this agent behind. */
      readonly confirmedMs: number | undefined;
    }
  | (Pending<R> & { readonly name: "staging" | "switching" })
  | (Pending<R> & { readonly name: "blocked"; readonly cause: string; readonly retryAtMs: number })
  | {
      readonly name: "settling";
      readonly running: readonly string[];
      /** When the agent last had to wait for a peer or for the holder of a lease. */
      readonly awaitedMs: number;
    };

export type StageName = Stage<unknown>["name"];

/** The legal steps. A stage may always be replaced by one of the same name. */
export const NEXT_STAGES: Readonly<Record<StageName, readonly StageName[]>> = {
  current: ["asking", "staging"],
  asking: ["current", "staging"],
  staging: ["switching", "blocked"],
  // It asks again if its peers have already gone on to a still later generation.
  switching: ["settling", "asking", "blocked"],
  // A later restore replaces this one, or both the store and the peers have lost it.
  blocked: ["switching", "staging", "current"],
  settling: ["current", "staging"],
};

/** The stage after a failed attempt. */
export function blocked<R>(pending: Pending<R>, cause: string, nowMs: number, wasReopening = false): Stage<R> {
  const { restore, learnedMs, leftBehindMs } = pending;
  const failures = pending.failures + 1;
  const retryAtMs = nowMs + retryPauseMs(failures, wasReopening);
  return { name: "blocked", restore, learnedMs, leftBehindMs, failures, cause, retryAtMs };
}

export function pendingOf<R>(stage: Stage<R>): Pending<R> | undefined {
  return "restore" in stage ? stage : undefined;
}
