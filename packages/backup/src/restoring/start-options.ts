/** The settings and callbacks that a starting agent passes to `prepareDataDir`. */
import type { Claimant, CurrentGeneration, ObjectStore, OnProgress } from "@patina/checkpoint";
import type { Wait } from "@patina/data-dir";
import type { Adopted } from "./stage.ts";

/** Writes a line to the agent's log. */
export type Say = (message: string, details: Readonly<Record<string, string | number>>) => void;

export interface StartOptions {
  /** The object store that holds the backup, or undefined if no backup is configured. */
  readonly objects: ObjectStore | undefined;
  readonly cluster: string;
  readonly nodeDir: string;
  /**
   * The path of a copy of the database. It is needed if the node's disk is not writable, because SQLite cannot open the
   * original then.
   */
  readonly databasePath?: string | undefined;
  /** Whether a node without data starts from a checkpoint. */
  readonly bootstrap: boolean;
  /** The agent's CAs and known members, which show whether the store is this fleet's. Omit it if that is certain. */
  readonly claimant?: Claimant;
  /**
   * The addresses of other members. If the newest checkpoint is damaged, a node without data copies from one that is
   * running.
   */
  readonly seeds?: readonly string[];
  /**
   * Asks the running seeds for their generation, and gives undefined if none responds. An empty node needs this if the
   * store cannot tell it.
   */
  readonly generationAtSeeds?: () => Promise<number | undefined>;
  /**
   * How long a node that has data waits for the store. After this timeout, or any error of the store or its key, the
   * node starts with its own data. It may then have missed a restore, so a caller that sets this option must keep
   * checking the store.
   */
  readonly lookWithinMs?: number;
  /** The agent's clock. Timestamps are checked against it if the store's clock is behind. */
  readonly wallMs?: () => number;
  /** Called if the node starts without having read the store. */
  readonly onUnread?: (reason: string) => void;
  /** Called after the data directory has been replaced. */
  readonly onAdopted?: (adopted: Adopted, current: CurrentGeneration) => void;
  /** Called if the newest state cannot be restored, so that the node copies from a member. */
  readonly onDamaged?: (reason: string) => void;
  /** Called if the node cannot start yet, and will retry. */
  readonly onWaiting?: (wait: Wait) => void;
  /** Receives each step with its reason, for the log. */
  readonly say: Say;
  readonly onProgress?: OnProgress;
}
