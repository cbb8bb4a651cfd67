/**
 * When an operator rebuilds the global index, the user's own tables have to be preserved. Their rows normally come from
 * the running routers. This file adds the rows of the latest checkpoint, if it has writes that the routers lack.
 */
import { tipOf, withRestoredState, type RevokedHost } from "@patina/backup";
import {
  includes,
  isUnreadable,
  type Manifest,
  type ObjectStore,
  INITIAL_CHECKPOINT_GENERATION,
} from "@patina/checkpoint";
import { parseSchema, type Select, selectIn } from "@patina/database";
import { mapLimited } from "@patina/operator";
import { testRestorePrefix } from "./checkpoint-store.js";
import { recordsAtAgent, type ReplicaRecords, tipsBeyond } from "./replica-records.js";
import type { RestoreCluster } from "./request.js";
import type { RunningAgent } from "./running-agents.js";

/** The running routers that may be copied from: those that are not revoked, and are in the newest generation. */
export interface UsableRouters {
  readonly newestRouters: readonly RunningAgent[];
  /** The numbered period between two restores that these routers are in, or 0 if there are no such routers. */
  readonly routerGeneration: number;
  readonly revoked: readonly RevokedHost[];
}

/**
 * Copies the latest checkpoint's rows into `target`, if it has writes that the routers lack. Returns the names of its
 * tables, and the reasons why checkpoints could not be read.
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
  const hasStoreMissedRestore = storeGeneration < routerGeneration;
  // Transactions can be compared only within one generation.
  const comparableRouters = storeGeneration === routerGeneration ? newestRouters : undefined;
  try {
    const routerTransactions = comparableRouters === undefined ? [] : await transactionsHeldBy(comparableRouters);
    if (isStoreEmpty || hasStoreMissedRestore) return { checkpointTables, damage };

    // A network partition can leave several latest checkpoints ("tips"), one for each branch of the backups.
    const aheadOfRouters = await tipsBeyond(objects, cluster, routerTransactions);
    if (aheadOfRouters.length === 0) return { checkpointTables, damage };
    for (const { schema } of aheadOfRouters) {
      for (const { name } of parseSchema(schema.sql).tables) checkpointTables.add(name);
    }

    const latest = { objects, cluster, which: "latest", prefix: testRestorePrefix(), revoked, say };
    await withRestoredState({ ...latest, onDamaged: ({ reason }) => damage.push(reason) }, async (restored) => {
      // Check again, because damage makes the restore fall back on an older checkpoint. If that one has no new writes,
      // copying it would only bring back rows that the routers have since deleted.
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

/** Whether a checkpoint is current, and no router has all of its writes. */
function hasNewWrites(checkpoint: Manifest, storeGeneration: number, routers: readonly ReplicaRecords[]): boolean {
  // The checkpoint with which a restore starts a generation has a special value in place of the generation's number.
  const isWrittenByRestore = checkpoint.generation === INITIAL_CHECKPOINT_GENERATION;
  const isCurrent = isWrittenByRestore || checkpoint.generation === storeGeneration;
  return isCurrent && !routers.some((router) => includes(router, checkpoint));
}
