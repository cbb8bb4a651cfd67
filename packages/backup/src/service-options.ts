/**
 * What an agent supplies to `CheckpointService`, which runs its backup. A base is a full checkpoint, and `driver` is
 * the running agent itself.
 */
import type { Claimant, CurrentGeneration, ObjectStore, RetentionName } from "@patina/checkpoint";
import type { ReplicatedDatabase } from "@patina/database";
import type { Logger } from "@patina/telemetry";
import type { RunningAgent } from "./running-agent.ts";
import type { StoreLocation } from "./store/store-setting.ts";

/** What the agent found out about the object store during startup. */
export interface StoreAtStart {
  /** Describes the damage if the agent could not restore the backup, and copied a member's data instead. */
  readonly damageAtStart: string | undefined;
  /** Why the store could not be read; undefined if it was. */
  readonly whyUnread: string | undefined;
}

export interface CheckpointServiceOptions extends StoreAtStart {
  readonly objects: ObjectStore;
  /** Opens the same store without the cached key, to test that a new host could open the store too. */
  readonly openAfresh: () => Promise<ObjectStore>;
  /** Returns the agent's current CAs and known members, which show whether the store belongs to this fleet. */
  readonly claimant: () => Claimant;
  /** The store's URL and key file. Bases and test restores run in child processes, which open the store themselves. */
  readonly location: StoreLocation;
  /** The retention policy, or undefined to keep all checkpoints. */
  readonly retention: RetentionName | undefined;
  /** When to check for due checkpoints, in cron's syntax; undefined to take checkpoints only on request. */
  readonly schedule: string | undefined;
  /** Throws the cause if the agent is certain to fail at reopening, for a reason on this host. */
  readonly assertCouldReopen: () => Promise<void>;
  readonly database: ReplicatedDatabase;
  readonly driver: RunningAgent;
  readonly databasePath: string;
  readonly nodeDir: string;
  readonly nodeId: string;
  readonly version: string;
  readonly log: Logger;
  readonly onRestore: (current: CurrentGeneration) => void;
}
