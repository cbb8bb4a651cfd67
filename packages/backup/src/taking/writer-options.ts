/**
 * What an agent supplies to `CheckpointWriter`, which takes its bases (full checkpoints) and deltas (incremental
 * checkpoints).
 */
import type { ObjectStore } from "@patina/checkpoint";
import type { ReplicatedDatabase } from "@patina/database";
import type { BaseRequest } from "./base.ts";
import type { DeltaThread } from "./delta-thread.ts";
import type { Divergence } from "./divergence.ts";

export interface CheckpointWriterOptions {
  readonly objects: ObjectStore;
  readonly database: ReplicatedDatabase;
  /** The worker thread that reads the changed rows for a delta. */
  readonly deltas: DeltaThread;
  /** Takes a base in a child process, and returns its id. */
  readonly takeBase: (request: Pick<BaseRequest, "imagePath" | "roomBytes" | "taker" | "isManual">) => Promise<string>;
  readonly nodeDir: string;
  readonly nodeId: string;
  /** Returns the CA that issued this node's current certificate. */
  readonly authority?: () => string | undefined;
  /** The agent's release of Patina. */
  readonly version: string;
  /** How often a delta is taken while nothing changes. */
  readonly heartbeatMs: number;
  /**
   * Guards against replicas that have the same transactions but different rows. No checkpoint may be taken while that
   * lasts, and afterwards deltas need a new base.
   */
  readonly divergence: Pick<Divergence, "throwIfDiverged" | "allowsDeltaOnBaseFrom">;
  /** Awaited before each checkpoint. */
  readonly beforeTaking?: () => Promise<void>;
  /** Called if an announced checkpoint's manifest is missing from the object store or damaged. */
  readonly onVanished: (id: string) => void;
}
