/**
 * Marks of damaged objects. A check that compares only sizes reads the marked ones. Agents of 0.2.0 and before trust an existing object by
 * its size, so without a mark one damaged object would be part of every base that they take.
 */
import { canonicalBytes } from "../manifest/canonical-json.js";
import type { Finding } from "../manifest/damage.js";
import { chunkOfDamagedKey, damagedKey, damagedPrefix } from "../manifest/keys.js";
import type { ObjectStore } from "../object-store.js";

/**
 * Marks damaged chunks until their objects are deleted. A missing chunk needs no mark, since the next upload writes it again.
 */
export async function markDamaged(objects: ObjectStore, cluster: string, findings: readonly Finding[]): Promise<void> {
  for (const { object, problem } of findings) {
    const key = problem === "damaged" ? damagedKey(cluster, object) : undefined;
    if (key !== undefined) await objects.putIfAbsent(key, canonicalBytes({ fmt: 1 }));
  }
}

/** Keys of marks whose object has been deleted. A new object of that name is not damaged. */
export async function obsoleteDamageMarks(objects: ObjectStore, cluster: string): Promise<string[]> {
  const spent: string[] = [];
  for (const { key } of await objects.list(damagedPrefix(cluster))) {
    if ((await objects.head(chunkOfDamagedKey(cluster, key))) === undefined) spent.push(key);
  }
  return spent;
}
