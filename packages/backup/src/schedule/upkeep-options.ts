/**
 * What an agent supplies to `Upkeep`, which checks and repairs the backup. A base is a full checkpoint, and a drill is
 * a test restore.
 */
import type { KeptRecords, ObjectStore, Proof } from "@patina/checkpoint";
import type { CheckpointNote } from "@patina/database";

export interface UpkeepOptions {
  readonly objects: ObjectStore;
  /**
   * Opens the store from scratch. The agent's usual handle has the store's key cached, so it would not notice that a
   * new host cannot get the key.
   */
  readonly openAfresh: () => Promise<ObjectStore>;
  readonly cluster: { readonly name: string; readonly generation: number };
  readonly self: string;
  /** The other live members. */
  readonly others: () => readonly string[];
  /** Returns the members' announcements of their newest checkpoints. */
  readonly notes: () => readonly CheckpointNote[];
  /** Returns the ids of the revoked nodes. The store must hold a notice of each revocation. */
  readonly revoked: () => readonly string[];
  /** False if this host was revoked, its CA was replaced, or the store belongs to another fleet. */
  readonly mayUseStore: () => boolean;
  /** Describes the damage if this agent could not restore the backup at startup, and copied a member's data instead. */
  readonly damageAtStart?: string | undefined;
  readonly drill: (id: string) => Promise<Proof>;
  /** Takes a base, and announces it to all members. */
  readonly takeBase: () => Promise<unknown>;
  /** The records are the store's small metadata objects. */
  readonly onMissingOrDamagedRecords: (kept: KeptRecords) => void;
  readonly onFailed: (work: "take" | "drill" | "check", error: unknown) => void;
}
