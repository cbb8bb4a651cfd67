/**
 * The first step of an operator's restore: it puts a cluster's data into a temporary database, either from a checkpoint
 * (a backup), or by rebuilding the global index from the regions. The database exists only while `use` runs.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { withRestoredState } from "@patina/backup";
import { AppError } from "@patina/base";
import { type Chain, type Damaged, DATABASE_FILE, type ObjectStore } from "@patina/checkpoint";
import { restampImage } from "@patina/database";
import { newNodeId } from "@patina/system";
import { readOnly, testRestorePrefix } from "./checkpoint-store.js";
import { freshIndex } from "./fresh-index.js";
import { bringToPresent, presentMs } from "./future-timestamps.js";
import { createWithOwnTables } from "./own-tables.js";
import { revokedHostsOf } from "./replica-records.js";
import type { OwnTables, RestoreCluster } from "./request.js";
import type { RunningAgent } from "./running-agents.js";

export interface RestoredData {
  /** The path of the temporary SQLite file. */
  readonly database: string;
  /**
   * The checkpoints that were restored. A chain is a full backup and its increments, and its tip is the last of them. A
   * network partition can leave several chains, which are merged. Empty if the global index was rebuilt.
   */
  readonly branches: readonly Chain[];
  readonly damaged: readonly Damaged[];
  /** The ids of checkpoints that were skipped, for example because their host was revoked. */
  readonly refused: readonly string[];
  /** True if a checkpoint had future timestamps, which were lowered to the present. Never set for a rebuilt index. */
  readonly isRestamped: boolean;
  /** What happened to the user's global tables. It is set only for a rebuilt index. */
  readonly ownTables?: OwnTables;
}

/** Restores the checkpoint `which` (an id, a time or `latest`) into a temporary database. */
export async function withCheckpointData<T>(
  { cluster, source: otherFleet, mode, say, onProgress }: RestoreCluster,
  which: string,
  fleetStore: ObjectStore,
  running: readonly RunningAgent[],
  use: (data: RestoredData) => Promise<T>,
): Promise<T> {
  const tempDirPrefix = testRestorePrefix(); // Real restores use the same temporary location as test restores.
  const objects = otherFleet === undefined ? fleetStore : readOnly(otherFleet, cluster);
  // A restore goes on with an older checkpoint, but a rollback never substitutes one.
  const onDamaged = ({ checkpoint, reason }: Damaged): void => {
    const message = `${checkpoint} cannot be restored: ${reason}`;
    if (mode !== "rollback") return say(message);
    throw new AppError("checkpoint-damaged", message, {
      hint: "Nothing was changed. Name an earlier checkpoint by its id.",
    });
  };
  const revoked = await revokedHostsOf(running, cluster);
  const request = { objects, cluster, which, prefix: tempDirPrefix, revoked, say };
  return withRestoredState({ ...request, onDamaged, onProgress: (at) => onProgress(cluster, at) }, async (state) => {
    const isRestamped = await bringToPresent(request, state, await presentMs(fleetStore));
    return use({ ...state, isRestamped });
  });
}

/** Creates a temporary database with the user's global tables, and an index of the apps that the regions now run. */
export async function withRebuiltIndex<T>(
  restore: RestoreCluster,
  fleetStore: ObjectStore,
  running: readonly RunningAgent[],
  use: (data: RestoredData) => Promise<T>,
): Promise<T> {
  const dir = await mkdtemp(testRestorePrefix());
  try {
    const database = join(dir, DATABASE_FILE);
    const ownTables = await createWithOwnTables(database, restore, fleetStore, running);
    const index = restore.isDryRun === true ? [] : await freshIndex(restore, Math.floor(await fleetStore.now()));
    // This call writes the index rows to the database. It first lowers any future timestamps in the user's tables.
    restampImage(database, index, { node: newNodeId(), wallMs: await presentMs(fleetStore) });
    return await use({ database, branches: [], damaged: [], refused: [], isRestamped: false, ownTables });
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}
