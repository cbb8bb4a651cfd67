/**
 * Reads the chain of a checkpoint, for restores and verification. A delta holds only the changes since its parent, so
 * this file follows the parents in the manifests (the checkpoints' descriptions) back to a base, a full checkpoint.
 */
import type { ObjectStore } from "../object-store.ts";
import { readManifest } from "./catalog.ts";
import { damaged, damageError, attributeDamageTo, missing } from "./damage.ts";
import { manifestKey, partsOfId } from "./keys.ts";
import { type Manifest, parseManifest } from "./manifest.ts";

/**
 * A longer chain must be damaged. Real chains stay much shorter, because agents regularly take a new base, or one large
 * delta that covers the period of many small ones.
 */
const CHAIN_MAX = 1000;

/**
 * Returns the manifests that are needed to restore a checkpoint, in order: its base, the deltas in between, and its
 * own. `which` is the checkpoint's id, `latest`, or a time.
 */
export async function readChain(objects: ObjectStore, cluster: string, which: string): Promise<Manifest[]> {
  let oldest = await readManifest(objects, cluster, which);
  const chain = [oldest];
  while (oldest.parent !== null) {
    if (!canBeParent(oldest.parent, oldest) || chain.length > CHAIN_MAX) {
      const expected = "an earlier parent";
      const error = damageError(damaged(manifestKey(cluster, oldest.id), expected, oldest.parent));
      throw attributeDamageTo(oldest.id, error);
    }
    oldest = await readParent(objects, cluster, oldest.parent, oldest.id);
    chain.unshift(oldest);
  }
  return chain;
}

/** A parent must be another checkpoint that is no newer than its child, or the chain could be a loop. */
function canBeParent(parentId: string, child: Manifest): boolean {
  if (parentId === child.id) return false;
  const parent = partsOfId(parentId);
  return parent !== undefined && parent.takenAtMs <= child.takenAtMs;
}

async function readParent(objects: ObjectStore, cluster: string, id: string, child: string): Promise<Manifest> {
  try {
    const bytes = await objects.get(manifestKey(cluster, id));
    if (bytes !== undefined) return parseManifest(cluster, id, bytes);
    throw damageError(missing(manifestKey(cluster, id), `the parent of ${child}`));
  } catch (thrown) {
    throw attributeDamageTo(id, thrown);
  }
}
