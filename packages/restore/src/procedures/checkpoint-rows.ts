/**
 * When an operator rebuilds the global index, the user's own tables have to be preserved. Their rows normally come from
 * the running index servers (routers). This file adds the rows of the latest backup (checkpoint) in the object store,
 * if that checkpoint has writes that the routers lack.
 *
 * Every restore starts a new, higher-numbered "generation". The store and the routers may be in different generations.
 */
import { tipOf, withRestoredState, type RevokedHost } from "@patina/backup";
import {
  hasAllWritesOf,
  isUnreadable,
  type Manifest,
  type ObjectStore,
  INITIAL_CHECKPOINT_GENERATION,
} from "@patina/checkpoint";
import { parseSchema, type Select, selectIn } from "@patina/database";
import { mapLimited } from "@patina/operator";
import { prepareTempDirPrefix } from "./checkpoint-store.ts";
import { recordsAtAgent, type ReplicaRecords, latestCheckpointsAheadOf } from "./replica-records.ts";
import type { RestoreCluster } from "./request.ts";
import type { RunningAgent } from "./running-agents.ts";

/** The running routers that may be copied from: those that are not revoked, and are in the newest generation. */
export interface UsableRouters {
  readonly newestRouters: readonly RunningAgent[];
  /** Their generation, or 0 if there are no such routers. */
  readonly routerGeneration: number;
  readonly revoked: readonly RevokedHost[];
}

/**
 * Copies the latest checkpoint's rows into `target`, if the checkpoint has writes that the routers lack. Returns the
 * names of the checkpoint's tables, and in `damage` the reasons why any checkpoints could not be read.
 */
export async function addLatestCheckpoint(
  target: { add(source: Select): Promise<void> },
  { cluster, say }: RestoreCluster,
  objects: ObjectStore,
  storeGeneration: number,
  { newestRouters, routerGeneration, revoked }: UsableRouters,
): Promise<{ checkpointTables: Set<string>; damage: string[] }> {
  const checkpointTables = new Set<string>();
  const damage: string[] = [];
  const isStoreEmpty = storeGeneration === 0;
  const isStoreOlder = storeGeneration < routerGeneration;
  // Transactions can be compared only within one generation. If the store's generation is newer than the routers',
  // `routerTransactions` stays empty, so that every write in the checkpoint counts as new.
  const comparableRouters = storeGeneration === routerGeneration ? newestRouters : undefined;
  try {
    const routerTransactions = comparableRouters === undefined ? [] : await transactionsHeldBy(comparableRouters);
    // An older store has only checkpoints from before the routers' last restore, and those are obsolete.
    if (isStoreEmpty || isStoreOlder) return { checkpointTables, damage };

    // Before downloading any data, find the latest checkpoints ("tips") that have new writes. There are several if
    // both sides of a network partition took backups, each on its own branch.
    const tipsWithNewWrites = await latestCheckpointsAheadOf(objects, cluster, routerTransactions);
    if (tipsWithNewWrites.length === 0) return { checkpointTables, damage };
    for (const { schema } of tipsWithNewWrites) {
      for (const { name } of parseSchema(schema.sql).tables) checkpointTables.add(name);
    }

    // Restore the latest checkpoints into a temporary database, and copy its rows.
    const request = { objects, cluster, which: "latest", prefix: prepareTempDirPrefix(), revoked, say };
    await withRestoredState({ ...request, onDamaged: ({ reason }) => damage.push(reason) }, async (restored) => {
      // If the latest checkpoint is damaged, an older checkpoint is restored instead, so check again for new writes.
      // Copying a checkpoint without new writes would only bring back rows that the routers have since deleted.
      const isAhead = (tip: Manifest): boolean => hasNewWrites(tip, storeGeneration, routerTransactions);
      const isOnlySource = newestRouters.length === 0;
      if (isOnlySource || restored.branches.map(tipOf).some(isAhead)) await target.add(selectIn(restored.database));
    });
  } catch (thrown) {
    if (!isUnreadable(thrown)) throw thrown;
    damage.push(thrown.message);
  }
  return { checkpointTables, damage };
}

async function transactionsHeldBy(routers: readonly RunningAgent[]): Promise<ReplicaRecords[]> {
  return (await mapLimited(routers, async ({ api }) => recordsAtAgent(api))).flat();
}

/** Whether a checkpoint belongs to the store's generation, and no router has all of its writes. */
function hasNewWrites(checkpoint: Manifest, storeGeneration: number, routers: readonly ReplicaRecords[]): boolean {
  // The checkpoint with which a restore starts a generation has a special value in place of the generation's number.
  const isWrittenByRestore = checkpoint.generation === INITIAL_CHECKPOINT_GENERATION;
  const isInStoreGeneration = isWrittenByRestore || checkpoint.generation === storeGeneration;
  return isInStoreGeneration && !routers.some((router) => hasAllWritesOf(router, checkpoint));
}
