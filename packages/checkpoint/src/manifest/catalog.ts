/**
 * Resolves an operator's choice of checkpoint, called `which`, and reads its manifest (the object that describes it).
 * The choice is an id, `latest`, or a time such as `10 minutes ago`.
 */
import { hlcToMs, readTime } from "@patina/base";
import type { ObjectStore } from "../object-store.ts";
import { isUnreadable } from "../store-failure.ts";
import { type CatalogEntry, findTips } from "./branches.ts";
import { checkpointAtTime } from "./checkpoint-at-time.ts";
import { damageError, missing } from "./damage.ts";
import { INITIAL_CHECKPOINT_GENERATION, isManifestId, manifestKey, partsOfId } from "./keys.ts";
import { listCheckpoints, unknownCheckpointError } from "./list-checkpoints.ts";
import { type Manifest, parseManifest } from "./manifest.ts";

/**
 * Reads the manifest that `which` selects. A time selects the most complete checkpoint that was taken up to then.
 *
 * Throws `checkpoint-unknown`, `checkpoint-damaged`, or `bad-request` for an absolute time without a zone.
 */
export async function readManifest(objects: ObjectStore, cluster: string, which: string): Promise<Manifest> {
  const id = await selectCheckpoint(objects, cluster, which);
  const bytes = isManifestId(id) ? await objects.get(manifestKey(cluster, id)) : undefined;
  if (bytes !== undefined) return parseManifest(cluster, id, bytes);
  // The manifest is missing. If `latest` or a time selected the id, the store has just named this checkpoint, so the
  // store is damaged. Otherwise, the operator has given an unknown id.
  if (id !== which) throw damageError(missing(manifestKey(cluster, id), "the manifest that was just listed"));
  throw await unknownCheckpointError(objects, cluster, which);
}

/** Resolves `latest` or a time to a checkpoint's id. Any other text is returned unchanged. */
async function selectCheckpoint(objects: ObjectStore, cluster: string, which: string): Promise<string> {
  // If `which` is already an id, `newestId` is that id and the list is empty, so the steps below return `which`.
  const { newest: newestId, listed: oldestFirst } = await newestByDate(objects, cluster, which);
  // A restore prepares a checkpoint from which the cluster continues, and marks its id with a reserved number. That
  // checkpoint supersedes all earlier checkpoints, so it needs no comparison.
  const isPreparedByRestore = partsOfId(newestId)?.generation === INITIAL_CHECKPOINT_GENERATION;
  if (isPreparedByRestore) return newestId;
  // The newest checkpoint may come from a partitioned agent, and so have fewer writes than an earlier checkpoint. The
  // candidates are therefore `newestId` and all earlier checkpoints, newest first. `findTips` compares their writes.
  const candidates = oldestFirst.slice(0, oldestFirst.findIndex(({ id }) => id === newestId) + 1).reverse();
  const [idWithMostWrites] = await findTips(objects, cluster, candidates);
  return idWithMostWrites ?? newestId;
}

/**
 * For `latest` or a time, returns the id of the newest eligible checkpoint, and the listing from which it was chosen.
 * Any other text is returned unchanged, with an empty listing. Throws `checkpoint-unknown` or `bad-request`.
 */
export async function newestByDate(
  objects: ObjectStore,
  cluster: string,
  which: string,
): Promise<{ readonly newest: string; readonly listed: readonly CatalogEntry[] }> {
  const atMs = await timeOf(objects, which);
  if (which !== "latest" && atMs === undefined) return { newest: which, listed: [] };
  const allCheckpoints = await listCheckpoints(objects, cluster);
  const listed = atMs === undefined ? allCheckpoints : await withoutLaterWrites(objects, cluster, allCheckpoints, atMs);
  const newest = await checkpointAtTime(objects, cluster, listed, atMs);
  if (newest === undefined) throw await unknownCheckpointError(objects, cluster, which);
  return { newest, listed };
}

/** Parses `which` as a time. Returns undefined for an id, for `latest`, and for any other text that is not a time. */
export async function timeOf(objects: ObjectStore, which: string): Promise<number | undefined> {
  if (which === "latest" || isManifestId(which)) return undefined;
  // Only a relative time needs the store's clock. An absolute time avoids `objects.now()`, because that call fails if
  // the store is a read-only directory.
  const startsWithYear = /^\d{4}-/.test(which);
  return readTime(which, { nowMs: startsWithYear ? 0 : await objects.now() })?.atMs;
}

/**
 * Drops the checkpoints that seem to be from `atMs` or before, but contain later writes. S3 reports its time in whole
 * seconds, so a checkpoint taken at 10:00:00.9 is dated 10:00:00, and would otherwise be selected for 10:00:00.5.
 */
async function withoutLaterWrites(
  objects: ObjectStore,
  cluster: string,
  allCheckpoints: CatalogEntry[],
  atMs: number,
): Promise<CatalogEntry[]> {
  const idsWithLaterWrites = new Set<string>();
  const startOfSecondMs = atMs - (atMs % 1000);
  for (const { id } of allCheckpoints.filter(({ takenAtMs }) => takenAtMs === startOfSecondMs)) {
    const manifest = await readManifest(objects, cluster, id).catch((thrown: unknown) => {
      // An unreadable checkpoint stays in the list, so that a restore reports the damage.
      if (!isUnreadable(thrown)) throw thrown;
    });
    if (manifest === undefined) continue;
    const latestWriteMs = hlcToMs(BigInt(manifest.hlc));
    if (latestWriteMs > atMs) idsWithLaterWrites.add(id);
  }
  return allCheckpoints.filter(({ id }) => !idsWithLaterWrites.has(id));
}
