/**
 * Finds the most complete checkpoints of a cluster, which a restore of `latest` uses. The newest checkpoint is not
 * always the most complete, because its agent may have been partitioned, or may have started empty.
 *
 * Each checkpoint has a manifest, which lists the checkpoint's transactions. A checkpoint is a "tip" if no other
 * checkpoint contains all of those transactions. Usually there is only one tip. Checkpoints are compared within one
 * generation, the numbered period between two restores.
 */
import { forEachConcurrent } from "../for-each-concurrent.ts";
import type { ObjectStore } from "../object-store.ts";
import { isUnreadable } from "../store-failure.ts";
import { initialCheckpointOf } from "./generation.ts";
import { type IdParts, manifestKey } from "./keys.ts";
import { readLostWrites } from "./lost-writes.ts";
import { type Manifest, parseManifest } from "./manifest.ts";
import { tipsOf } from "./version-vectors.ts";

/** What a listing of the store reveals about a checkpoint, without reading any object. */
export interface CatalogEntry extends IdParts {
  readonly id: string;
  /** The size of the manifest itself, not of the checkpoint's data. */
  readonly manifestBytes: number;
}

/**
 * How many of the newest manifests are compared. This covers three hours of a busy region, or three days of a quiet
 * one.
 */
export const COMPARED_MAX = 1000;
/** The limit on the total size of those manifests, because a manifest grows with the number of members. */
const COMPARED_BYTES_MAX = 32 * 2 ** 20;
/** How many bases (full checkpoints) have their predecessor added to the comparison. */
const BASES_MAX = 14;
const READS_AT_ONCE = 16;

/**
 * Returns the ids of the tips in the newest checkpoint's generation, the most complete tip first. If the newest
 * manifest is unreadable, returns only its id, so that the caller finds the damage and reports it.
 */
export async function findTips(
  objects: ObjectStore,
  cluster: string,
  newestFirst: readonly CatalogEntry[],
  isUsable: (id: string) => Promise<boolean> = async () => true,
): Promise<string[]> {
  const ids = (await selectForComparison(objects, cluster, newestFirst)).map(({ id }) => id);
  const generation = newestFirst[0]?.generation ?? 0;
  // A restore starts each later generation from an initial checkpoint. That checkpoint may still be the most complete,
  // if all later checkpoints come from an agent that started empty.
  const initialId = generation > 1 ? await initialCheckpointOf(objects, cluster, generation) : undefined;
  if (initialId !== undefined && (await isUsable(initialId))) ids.push(initialId);
  if (ids.length <= 1) return ids;
  const manifests = await readableManifests(objects, cluster, ids);
  const isNewestReadable = manifests[0]?.id === ids[0];
  if (!isNewestReadable) return ids.slice(0, 1);
  return tipsOf(manifests).map(({ id }) => id);
}

/** Returns the manifests in the order of `ids`, without those that cannot be read. */
async function readableManifests(objects: ObjectStore, cluster: string, ids: readonly string[]): Promise<Manifest[]> {
  const manifestsById = new Map<string, Manifest | undefined>();
  await forEachConcurrent(
    ids,
    READS_AT_ONCE,
    async (id) => void manifestsById.set(id, await tryReadManifest(objects, cluster, id)),
  );
  return ids.flatMap((id) => manifestsById.get(id) ?? []);
}

/** Returns the recent checkpoints, and older checkpoints that may be tips. Comparing all would take too long. */
async function selectForComparison(
  objects: ObjectStore,
  cluster: string,
  newestFirst: readonly CatalogEntry[],
): Promise<CatalogEntry[]> {
  const [newest] = newestFirst;
  if (newest === undefined) return [];
  const sameGeneration = newestFirst.filter(({ generation }) => generation === newest.generation);
  // An agent that starts empty first takes a base, so a base's predecessor may be the last checkpoint with the real
  // data. The list is newest first, so the predecessor is the entry after the base.
  const beforeBases = new Set(
    sameGeneration.filter((_, at) => sameGeneration[at - 1]?.level === "base").slice(0, BASES_MAX),
  );
  // A note with the cause `ahead` warns that a checkpoint has writes which the members lack. Include that checkpoint at
  // any age, because a busy region can take a thousand more checkpoints before an operator reacts.
  const notes = await readLostWrites(objects, cluster, newest.generation);
  const idsWithMissingWrites = new Set(notes.filter(({ cause }) => cause === "ahead").map(({ id }) => id));
  const recent = newestWithinLimits(sameGeneration);
  return sameGeneration.filter((it) => recent.has(it) || beforeBases.has(it) || idsWithMissingWrites.has(it.id));
}

function newestWithinLimits(newestFirst: readonly CatalogEntry[]): Set<CatalogEntry> {
  const taken = new Set<CatalogEntry>();
  let bytes = 0;
  for (const entry of newestFirst.slice(0, COMPARED_MAX)) {
    if (bytes > COMPARED_BYTES_MAX) break;
    taken.add(entry);
    bytes += entry.manifestBytes;
  }
  return taken;
}

/** Returns undefined if the manifest is missing, damaged, forged or archived. Other store errors are thrown. */
export async function tryReadManifest(
  objects: ObjectStore,
  cluster: string,
  id: string,
): Promise<Manifest | undefined> {
  try {
    const bytes = await objects.get(manifestKey(cluster, id));
    return bytes && parseManifest(cluster, id, bytes);
  } catch (thrown) {
    if (isUnreadable(thrown)) return undefined;
    throw thrown;
  }
}
