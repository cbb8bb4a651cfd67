/** What an agent supplies to `LostWritesWatch`, which detects that the backup has writes that the agent lacks. */
import type { ReplicaState } from "@patina/base";
import type { ObjectStore } from "@patina/checkpoint";
import type { ReplicatedDatabase } from "@patina/database";
import type { StoreClock } from "../store-clock.ts";

export interface LostWritesWatchOptions {
  readonly objects: ObjectStore;
  readonly database: Pick<
    ReplicatedDatabase,
    "cluster" | "holdings" | "digest" | "read" | "checkpoints" | "members" | "deletions"
  >;
  readonly clock: Pick<StoreClock, "nowMs" | "estimateMs">;
  readonly nodeDir: string;
  /** This agent's node id. */
  readonly self: string;
  /** The other live members. */
  readonly others: () => readonly string[];
  /** False if the agent has no checkpoint schedule. It then makes no periodic checks after the one at startup. */
  readonly takesTurns: boolean;
  readonly replica: ReplicaState;
  /** False if this host was revoked, its CA was replaced, or the store belongs to another fleet. */
  readonly mayUseStore: () => boolean;
  readonly onFailed: (error: unknown) => void;
}
