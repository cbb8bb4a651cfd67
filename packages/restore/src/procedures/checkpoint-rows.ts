/**
 * Supplies the latest checkpoint's rows when an operator rebuilds the global index, and the user's own tables have to
 * be preserved. The running routers are the usual source of those rows, so the checkpoint is copied only if it has
 * writes that they lack. If the routers have a higher generation than the store, it predates a restore, and is ignored.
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
  try {
    // Ask which transactions each router holds. They can be compared with a checkpoint's only within one generation.
    const routerHoldings =
      storeGeneration === routerGeneration
        ? (await mapLimited(newestRouters, async ({ api }) => recordsAtAgent(api))).flat()
        : [];
    if (isStoreEmpty || storeGeneration < routerGeneration) return { checkpointTables, damage };
    // A network partition can leave several latest checkpoints ("tips"), one for each branch of the backups.
    const aheadOfRouters = await tipsBeyond(objects, cluster, routerHoldings);
    if (aheadOfRouters.length === 0) return { checkpointTables, damage };
    for (const { schema } of aheadOfRouters) {
      for (const { name } of parseSchema(schema.sql).tables) checkpointTables.add(name);
    }

    const latest = { objects, cluster, which: "latest", prefix: testRestorePrefix(), revoked, say };
    await withRestoredState({ ...latest, onDamaged: ({ reason }) => damage.push(reason) }, async (restored) => {
      // If the latest checkpoint is damaged, an older one has been restored instead. That one must also have new
      // writes, because it may contain rows that the routers have since deleted.
      const isOnlySource = newestRouters.length === 0;
      const shouldCopy =
        isOnlySource || restored.branches.map(tipOf).some((tip) => hasNewWrites(tip, storeGeneration, routerHoldings));
      if (shouldCopy) await target.add(selectIn(restored.database));
    });
  } catch (thrown) {
    if (!isUnreadable(thrown)) throw thrown;
    damage.push(thrown.message);
  }
  return { checkpointTables, damage };
}

/** Whether a checkpoint is current, and no router has all of its writes. */
function hasNewWrites(checkpoint: Manifest, storeGeneration: number, routers: readonly ReplicaRecords[]): boolean {
  // The checkpoint with which a restore starts a generation has a special value in place of the generation's number.
  const isWrittenByRestore = checkpoint.generation === INITIAL_CHECKPOINT_GENERATION;
  const isCurrent = isWrittenByRestore || checkpoint.generation === storeGeneration;
  return isCurrent && !routers.some((router) => includes(router, checkpoint));
}
