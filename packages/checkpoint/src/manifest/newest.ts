/**
 * Finds the checkpoint with the newest data. Its date says so, except after the store's clock was set back: until the clock has caught
 * up, checkpoints from before the step lie among and after the new ones. Then the stamp of the data decides, which never goes back.
 */
import { forEachConcurrent } from "../for-each-concurrent.js";
import { DEFAULT_LIMITS } from "../limits.js";
import type { ObjectStore } from "../object-store.js";
import { isDamage } from "./damage.js";
import { newestAt } from "./future-dated.js";
import { type IdParts, manifestKey } from "./keys.js";
import { parseManifest } from "./manifest.js";

/** Manifests that are compared: nearly three hours of deltas. Older ones are not looked at. */
const COMPARED_MAX = 1000;
/** S3 tells its time in whole seconds, and its servers differ a little. */
const ROUNDING_MS = 5000;

export async function newestCheckpoint<Entry extends IdParts & { readonly id: string }>(
  objects: ObjectStore,
  cluster: string,
  oldestFirst: readonly Entry[],
  nowMs: number,
): Promise<Entry | undefined> {
  const byDate = newestAt(oldestFirst, nowMs);
  if (byDate === undefined || (byDate === oldestFirst.at(-1) && byDate.takenAtMs <= nowMs + ROUNDING_MS)) return byDate;
  const candidates = oldestFirst
    .slice(0, oldestFirst.indexOf(byDate) + 1)
    .filter(({ generation }) => generation === byDate.generation)
    .slice(-COMPARED_MAX);
  const stamps = new Map<Entry, bigint>();
  await forEachConcurrent(candidates, DEFAULT_LIMITS.concurrency, async (entry) => {
    try {
      const bytes = await objects.get(manifestKey(cluster, entry.id));
      if (bytes !== undefined) stamps.set(entry, BigInt(parseManifest(cluster, entry.id, bytes).hlc));
    } catch (thrown) {
      if (!isDamage(thrown)) throw thrown;
    }
  });
  if (!stamps.has(byDate)) return byDate; // The caller reports its damage.
  return candidates.reduceRight((best, it) => ((stamps.get(it) ?? 0n) > (stamps.get(best) ?? 0n) ? it : best));
}
