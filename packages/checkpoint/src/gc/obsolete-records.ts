/**
 * Finds the small bookkeeping objects that a cluster no longer needs. `sweep.ts` deletes them at the end of each run.
 *
 * - Claims (of a period's work), pins (of a running restore) and trash lists (of objects to delete) expire by age.
 * - Proofs (of a successful test restore) and damage markers are obsolete once their subject has been deleted.
 * - Spares (copies of the cluster's records) are obsolete once there are enough newer ones.
 */
import { checkpointOfKey, claimPrefix, pinPrefix, proofPrefix } from "../manifest/keys.js";
import { obsoleteSpares } from "../manifest/spare.js";
import type { ObjectStore } from "../object-store.js";
import { obsoleteDamageMarks } from "./damage-marks.js";
import { CLAIMS_FOR_MS, GRACE_MS, PIN_FOR_MS, TRASH_FOR_MS } from "./gc-timing.js";
import type { Inventory } from "./inventory.js";

export async function obsoleteRecordKeys(
  objects: ObjectStore,
  cluster: string,
  { nowMs, trashLists, stored: checkpoints }: Inventory,
): Promise<string[]> {
  const keysOlderThan = async (prefix: string, ageMs: number): Promise<string[]> => {
    const listed = await objects.list(prefix);
    return listed.filter(({ modifiedAtMs }) => nowMs - modifiedAtMs > ageMs).map(({ key }) => key);
  };
  const checkpointIds = new Set(checkpoints.map(({ id }) => id));
  const oldProofs = await keysOlderThan(proofPrefix(cluster), GRACE_MS);
  const orphanedProofs = oldProofs.filter((key) => !checkpointIds.has(checkpointOfKey(key) ?? ""));
  const lists = trashLists.filter(({ markedAtMs }) => nowMs - markedAtMs > TRASH_FOR_MS).map(({ key }) => key);
  const claims = await keysOlderThan(claimPrefix(cluster), CLAIMS_FOR_MS);
  const pins = await keysOlderThan(pinPrefix(cluster), PIN_FOR_MS);
  const damageMarkers = await obsoleteDamageMarks(objects, cluster);
  const spares = await obsoleteSpares(objects, cluster);
  return [...claims, ...pins, ...orphanedProofs, ...lists, ...damageMarkers, ...spares];
}
