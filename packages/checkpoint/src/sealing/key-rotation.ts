/**
 * The object store's part in rotating the operator's key file (the ring). Checkpoints are protected by the store's own
 * key, which never changes. Only the records that hold that key are wrapped (encrypted) with the ring's keys.
 *
 * 1. Once the ring has a new current key, `rewrapStoreKey` adds records for it. Old and new key files now both work.
 * 2. When every reader has the new file, `retireOldKeys` deletes the other records.
 */
import type { ObjectStore } from "../object-store.ts";
import { ensureRecentKeyCopies, keyCopiesIn, opensWithCurrentKey } from "./key-copies.ts";
import { sealingMismatchError } from "./key-errors.ts";
import type { Entropy, KeyRing } from "./key-ring.ts";
import { loadOrCreateStoreKey } from "./store-key.ts";
import { listRecords, NO_RECORD, readRecords } from "./stored-key-records.ts";

/** Wraps the store's key with the ring's current key as well. Does nothing if that was done before. */
export async function rewrapStoreKey(store: ObjectStore, ring: KeyRing, entropy: Entropy): Promise<void> {
  const { key } = await loadOrCreateStoreKey(store, ring, entropy);
  await ensureRecentKeyCopies(store, ring, entropy, key);
  if (await isRotated(store, ring)) return;
  throw sealingMismatchError(store, "is having its key records changed by another process", "Run the command again.");
}

/** False if the store has records but the ring's current key opens none, as after an interrupted rotation. */
export async function isRotated(store: ObjectStore, ring: KeyRing): Promise<boolean> {
  const { newest, intactAtMs } = await keyCopiesIn(store, ring);
  // A store without records has nothing to rotate. A record counts as intact only if the current key opens it.
  return newest === NO_RECORD || intactAtMs.length > 0;
}

/**
 * Deletes the records that the ring's current key does not open, so that older keys stop working. If the current key
 * opens no record, it deletes nothing, because the store's key would be lost.
 */
export async function retireOldKeys(store: ObjectStore, ring: KeyRing): Promise<void> {
  const listed = await listRecords(store);
  const oldRecords: string[] = [];
  let hasCurrentRecord = false;
  for await (const { object, reading } of readRecords(store, listed, ring, listed.length)) {
    if (opensWithCurrentKey(reading, ring)) hasCurrentRecord = true;
    else oldRecords.push(object);
  }
  if (!hasCurrentRecord) return;
  for (const object of oldRecords) await store.delete(object);
}
