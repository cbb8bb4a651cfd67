/**
 * Restoring yesterday's backup (checkpoint) must not bring back a token that was revoked today. A restore therefore
 * keeps today's tokens, drains and event log, and this file collects those records for the caller to merge.
 *
 * The survey has the running agents' records. This file adds the store's latest checkpoints if they have writes that the agents
 * lack, such as a revocation at an agent that has since died. Each restore increases the cluster's generation number,
 * so a source with a lower number has missed a restore, and is ignored.
 */
import { withRestoredState } from "@patina/backup";
import { type ObjectStore, highestGenerationInUse, isUnreadable } from "@patina/checkpoint";
import { prepareTempDirPrefix } from "./checkpoint-store.ts";
import { type ReplicaRecords, recordsInDatabase, latestCheckpointsAheadOf } from "./replica-records.ts";
import type { RestoreCluster } from "./request.ts";
import type { Survey } from "./survey.ts";

/** Returns one entry per source that was read. `restored` is the path of the database that is being restored. */
export async function currentRecords(
  { cluster, from, source: otherFleetStore, say }: RestoreCluster,
  objects: ObjectStore,
  { generation: agentGeneration, records }: Survey,
  restored: string,
): Promise<ReplicaRecords[]> {
  const storeGeneration = await highestGenerationInUse(objects, cluster);
  const replicas = agentGeneration >= storeGeneration ? [...records] : [];
  // The store has nothing to add if it is in an older generation than the agents, or is empty (generation 0).
  if (storeGeneration < agentGeneration || storeGeneration === 0) return replicas;
  // If the latest checkpoint is the one being restored, its records are already in the restored database.
  if (from === "latest" && otherFleetStore === undefined) return [...replicas, ...recordsInDatabase(restored)];
  try {
    // Skip the download unless one of the latest checkpoints has writes beyond the agents'.
    if ((await latestCheckpointsAheadOf(objects, cluster, replicas)).length === 0) return replicas;
    const latest = { objects, cluster, which: "latest", prefix: prepareTempDirPrefix() };
    replicas.push(...(await withRestoredState(latest, ({ database }) => recordsInDatabase(database))));
  } catch (thrown) {
    if (!isUnreadable(thrown)) throw thrown;
    say(
      `cannot read the tokens in the latest checkpoint, so check \`patina token list --region ${cluster}\` afterwards: ${thrown.message}`,
    );
  }
  return replicas;
}
