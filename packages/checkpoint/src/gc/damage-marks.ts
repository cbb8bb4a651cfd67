/**
 * When a test restore finds a damaged chunk (a piece of a checkpoint's data), it writes a small marker object under
 * `damaged/`. Quick checks normally compare only sizes, but they read a marked chunk in full, so they see the damage
 * too.
 */
import { canonicalBytes } from "../manifest/canonical-json.ts";
import type { Finding } from "../manifest/damage.ts";
import { damagedKey, damagedPrefix, objectOfDamagedKey } from "../manifest/keys.ts";
import type { ObjectStore } from "../object-store.ts";

/**
 * Writes a marker for each damaged chunk, which stays until the chunk is deleted. A missing chunk needs no marker,
 * because the next upload writes it again.
 */
export async function markDamaged(objects: ObjectStore, cluster: string, findings: readonly Finding[]): Promise<void> {
  for (const { object, problem } of findings) {
    // `damagedKey` returns undefined for an object that is not a chunk.
    const key = problem === "damaged" ? damagedKey(cluster, object) : undefined;
    if (key !== undefined) await objects.putIfAbsent(key, canonicalBytes({ fmt: 1 }));
  }
}

/**
 * Returns the keys of markers whose object has been deleted. They must go, or a new chunk with that name would seem
 * damaged.
 */
export async function obsoleteDamageMarks(objects: ObjectStore, cluster: string): Promise<string[]> {
  const obsolete: string[] = [];
  for (const { key } of await objects.list(damagedPrefix(cluster))) {
    if ((await objects.head(objectOfDamagedKey(cluster, key))) === undefined) obsolete.push(key);
  }
  return obsolete;
}
