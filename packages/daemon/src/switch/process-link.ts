/** A process runs one agent after another, and each of them is given this link to what outlives it. */
import type { GenerationsPort } from "@patina/api";
import type { Adopted, Restored } from "@patina/backup";
import type { CurrentGeneration } from "@patina/checkpoint";
import type { Outlook, OwnProgress } from "@patina/replication";
import type { DaemonParts } from "../daemon-parts.ts";
import type { Timekeeper } from "../time/timekeeper.ts";

/** The data directory is ready, so the agent opens it without asking its store. */
export interface Reopening {
  readonly generation: number;
  /** Set if the directory has just been restored. */
  readonly restored?: Restored | undefined;
  readonly outlook: Outlook;
  /**
   * Set if another agent ran in this process a moment ago, so that the saved states of the members still hold.
   * `isCurrent` says that the replica need not catch up with a peer first.
   */
  readonly predecessor?: { readonly isCurrent: boolean };
}

export interface ProcessLink extends Pick<GenerationsPort, "stage" | "discardStage"> {
  /** Undefined for the first agent. */
  readonly reopening: Reopening | undefined;
  /** The first agent checks the clock, and the later ones keep its result. */
  readonly keepTime: (open: () => Promise<Timekeeper>) => Promise<Timekeeper>;
  /** The first agent's start has replaced the data directory. */
  readonly onAdopted: (adopted: Adopted, current: CurrentGeneration) => void;
  readonly onAssembled: (parts: DaemonParts) => void;
  /** The store has a later generation. */
  readonly onRestore: (current: CurrentGeneration) => void;
  /** Responds to a peer's poll. The peer's `generation` is only a reason to look, because the store alone decides. */
  readonly answerPoll: (generation: number) => OwnProgress;
}
