/**
 * Besides checkpoints, a cluster writes small bookkeeping objects to its object store. Each pruning run ends by
 * deleting those that are no longer needed, and this file finds their keys.
 */
import { checkpointOfKey, claimPrefix, pinPrefix, proofPrefix } from "../manifest/keys.ts";
import { obsoleteSpares } from "../manifest/spare.ts";
import type { ObjectStore } from "../object-store.ts";
import { obsoleteDamageMarks } from "./damage-marks.ts";
import { CLAIMS_FOR_MS, GRACE_MS, PIN_FOR_MS, TRASH_FOR_MS } from "./gc-timing.ts";
import type { Inventory } from "./inventory.ts";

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
  // A proof records a checkpoint's successful test restore, and is obsolete once that checkpoint has been deleted.
  const oldProofs = await keysOlderThan(proofPrefix(cluster), GRACE_MS);
  const orphanedProofs = oldProofs.filter((key) => !checkpointIds.has(checkpointOfKey(key) ?? ""));
  // These expire by age: lists of objects to delete, members' claims on jobs, and pins that protect a running restore.
  const lists = trashLists.filter(({ markedAtMs }) => nowMs - markedAtMs > TRASH_FOR_MS).map(({ key }) => key);
  const claims = await keysOlderThan(claimPrefix(cluster), CLAIMS_FOR_MS);
  const pins = await keysOlderThan(pinPrefix(cluster), PIN_FOR_MS);
  const damageMarkers = await obsoleteDamageMarks(objects, cluster); // Those whose damaged object is gone.
  const spares = await obsoleteSpares(objects, cluster); // Backup copies of records that have enough newer copies.
  return [...claims, ...pins, ...orphanedProofs, ...lists, ...damageMarkers, ...spares];
}
