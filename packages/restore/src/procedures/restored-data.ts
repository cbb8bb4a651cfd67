/**
 * Puts a cluster's data into a temporary database, as the first step of an operator's restore. The data comes from a
 * backup (checkpoint), or from rebuilding the global index. Both functions delete the database when `use` has finished.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { join } from "node:path";
import { withRestoredState } from "@patina/backup";
import { AppError } from "@patina/base";
import {
  type Chain,
  type Damaged,
  DATABASE_FILE,
  listAllCheckpoints,
  listCheckpoints,
  type ObjectStore,
} from "@patina/checkpoint";
import { restampImage } from "@patina/database";
import { newNodeId } from "@patina/system";
import { readOnly, prepareTempDirPrefix } from "./checkpoint-store.ts";
import { freshIndex } from "./fresh-index.ts";
import { lowerFutureTimestamps, presentMs } from "./future-timestamps.ts";
import { createWithOwnTables } from "./own-tables.ts";
import type { OwnTables, RestoreCluster } from "./request.ts";
import type { Survey } from "./survey.ts";

export interface RestoredData {
  /** The path of the temporary SQLite file. */
  readonly database: string;
  /**
   * The checkpoints that were restored, or none for a rebuilt index. Each chain is a full checkpoint followed by its
   * increments. There is normally one chain, but each side of a network partition can leave its own.
   */
  readonly branches: readonly Chain[];
  readonly damaged: readonly Damaged[];
  /** The ids of checkpoints that were skipped, for example because their host was revoked. */
  readonly refused: readonly string[];
  /** Whether the restored checkpoint had future timestamps, which were lowered. Always false for a rebuilt index. */
  readonly isRestamped: boolean;
  /** What happened to the user's global tables. It is set only for a rebuilt index. */
  readonly ownTables?: OwnTables;
}

/** Restores the checkpoint `which` (an id, a time or `latest`) into a temporary database. */
export async function withCheckpointData<T>(
  { cluster, source: otherFleet, mode, say, onProgress }: RestoreCluster,
  which: string,
  fleetStore: ObjectStore,
  { revoked }: Survey,
  use: (data: RestoredData) => Promise<T>,
): Promise<T> {
  if (otherFleet !== undefined) await assertSourceHas(otherFleet, cluster);
  const tempDirPrefix = prepareTempDirPrefix();
  const objects = otherFleet === undefined ? fleetStore : readOnly(otherFleet, cluster);
  // If this callback returns, an older checkpoint replaces the damaged one. A rollback forbids that, so it throws.
  const onDamaged = ({ checkpoint, reason }: Damaged): void => {
    const message = `${checkpoint} cannot be restored: ${reason}`;
    if (mode !== "rollback") return say(message);
    throw new AppError("checkpoint-damaged", message, {
      hint: "Nothing was changed. Name an earlier checkpoint by its id.",
    });
  };
  const request = { objects, cluster, which, prefix: tempDirPrefix, revoked, say };
  return withRestoredState({ ...request, onDamaged, onProgress: (at) => onProgress(cluster, at) }, async (state) => {
    const isRestamped = await lowerFutureTimestamps(request, state, await presentMs(fleetStore));
    return use({ ...state, isRestamped });
  });
}

/** Throws `checkpoint-unknown`, with the clusters that the source does have. */
async function assertSourceHas(source: ObjectStore, cluster: string): Promise<void> {
  if ((await listCheckpoints(source, cluster, undefined, 1)).length > 0) return;
  const clusters = [...(await listAllCheckpoints(source)).keys()];
  if (clusters.includes(cluster)) return;
  const others = clusters.length === 0 ? "or of any other cluster" : `only of ${clusters.join(", ")}`;
  throw new AppError("checkpoint-unknown", `${source.url} has no checkpoint of ${cluster}, ${others}`, {
    hint: "Check the URL in --source. A region can be copied only into a region with the same name.",
    details: { checkpoints: [], clusters },
  });
}

/**
 * Creates a temporary database with the user's global tables, and an index of the apps that the regions now run. A dry
 * run leaves the index empty.
 */
export async function withRebuiltIndex<T>(
  restore: RestoreCluster,
  fleetStore: ObjectStore,
  survey: Survey,
  use: (data: RestoredData) => Promise<T>,
): Promise<T> {
  const dir = await mkdtemp(prepareTempDirPrefix());
  try {
    const database = join(dir, DATABASE_FILE);
    const ownTables = await createWithOwnTables(database, restore, fleetStore, survey);
    const index = restore.isDryRun === true ? [] : await freshIndex(restore, Math.floor(await fleetStore.now()));
    // `restampImage` does two things: it lowers any future timestamps in the user's tables, and inserts the index rows.
    restampImage(database, index, { node: newNodeId(), wallMs: await presentMs(fleetStore) });
    return await use({ database, branches: [], damaged: [], refused: [], isRestamped: false, ownTables });
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}
