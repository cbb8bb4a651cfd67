/**
 * Lists a cluster's checkpoints in the object store, and reads their manifests (the objects that describe them). It
 * also resolves an operator's choice, which can be an id, `latest` or a time, to one checkpoint. A checkpoint's chain
 * is the base and the deltas that are needed to restore it.
 */
import { AppError, hlcToMs, readTime, TIME_FORMS } from "@patina/base";
import { type CatalogEntry, findTips } from "./branches.js";
import { newestAt } from "./future-dated.js";
import { damageIn, damaged, missing, damageError } from "./damage.js";
import { generationAt, recordedOrSpareGeneration } from "./generation.js";
import {
  beforeManifests,
  isManifestId,
  manifestIdOf,
  manifestKey,
  manifestPrefix,
  INITIAL_CHECKPOINT_GENERATION,
  partsOfId,
} from "./keys.js";
import { type Manifest, parseManifest } from "./manifest.js";
import type { ObjectStore } from "../object-store.js";
import { isUnreadable } from "../store-failure.js";

/** The most checkpoints that an error message lists. */
const NAMED_MAX = 5;

/**
 * A longer chain must be damaged, because a new base or a delta of a longer level starts a shorter chain long before
 * this.
 */
const CHAIN_MAX = 1000;

/** The point at which a listing starts. The listing continues through all later generations. */
export interface Since {
  readonly generation: number;
  readonly takenAtMs?: number;
}

/**
 * Lists checkpoints oldest first: by generation, then by time. A busy region keeps about 30,000, so routine work should
 * pass `since` or `most`.
 */
export async function listCheckpoints(
  objects: ObjectStore,
  cluster: string,
  since?: Since,
  most?: number,
): Promise<CatalogEntry[]> {
  const found = await objects.list(manifestPrefix(cluster), {
    ...(since && { after: beforeManifests(cluster, since.generation, since.takenAtMs) }),
    ...(most !== undefined && { most }),
  });
  return found.flatMap(({ key, bytes }) => {
    const id = manifestIdOf(key);
    const parts = id === undefined ? undefined : partsOfId(id);
    return id === undefined || parts === undefined ? [] : [{ id, ...parts, manifestBytes: bytes }];
  });
}

/**
 * Reads the manifest that `which` selects. `which` is an id, "latest", or a time with a zone, such as
 * `2026-11-22T20:13:45Z`. A time selects the most complete checkpoint that was taken up to then.
 *
 * Throws `checkpoint-unknown` (listing existing checkpoints), `checkpoint-damaged`, or `bad-request` for a time without
 * a zone.
 */
export async function readManifest(objects: ObjectStore, cluster: string, which: string): Promise<Manifest> {
  const id = await selectCheckpoint(objects, cluster, which);
  const bytes = isManifestId(id) ? await objects.get(manifestKey(cluster, id)) : undefined;
  if (bytes !== undefined) return parseManifest(cluster, id, bytes);
  // If the id came from the store's own listing or records, a missing manifest is damage, not the operator's mistake.
  if (id !== which) throw damageError(missing(manifestKey(cluster, id), "the manifest that was just listed"));
  throw await unknownCheckpointError(objects, cluster, which);
}

/** Resolves `latest` or a time to a checkpoint's id. Any other text is returned unchanged. */
async function selectCheckpoint(objects: ObjectStore, cluster: string, which: string): Promise<string> {
  const { newest, listed } = await newestByDate(objects, cluster, which);
  const upToNewest = listed.slice(0, listed.findIndex(({ id }) => id === newest) + 1);
  // An initial checkpoint, which a restore has prepared, is the only one of its generation so far.
  if (partsOfId(newest)?.generation === INITIAL_CHECKPOINT_GENERATION) return newest;
  const [mostComplete] = await findTips(objects, cluster, upToNewest.reverse());
  return mostComplete ?? newest;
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
  const newest = await newestCheckpointAt(objects, cluster, listed, atMs);
  if (newest === undefined) throw await unknownCheckpointError(objects, cluster, which);
  return { newest, listed };
}

/** Parses `which` as a time. Returns undefined for an id, for `latest`, and for any other text that is not a time. */
export async function timeOf(objects: ObjectStore, which: string): Promise<number | undefined> {
  if (which === "latest" || isManifestId(which)) return undefined;
  // Only a relative time needs the store's clock. Avoid reading it otherwise, since that fails in a directory that
  // cannot be written.
  return readTime(which, { nowMs: /^\d{4}-/.test(which) ? 0 : await objects.now() })?.atMs;
}

/**
 * Returns the checkpoint that was newest at `atMs`, or now. If the generation of that time has no checkpoint yet, the
 * result is its initial checkpoint. The previous generation's last checkpoints would be wrong, because they hold the
 * data that was rolled back.
 */
async function newestCheckpointAt(
  objects: ObjectStore,
  cluster: string,
  listed: readonly CatalogEntry[],
  atMs: number | undefined,
): Promise<string | undefined> {
  if (listed.length === 0) return undefined;
  const regularCheckpoints = listed.filter(({ generation }) => generation !== INITIAL_CHECKPOINT_GENERATION);
  const candidate =
    atMs === undefined
      ? newestAt(regularCheckpoints, await objects.now())
      : regularCheckpoints.findLast(({ takenAtMs }) => takenAtMs <= atMs);
  // The candidate stands, unless a restore had started a later generation by that time.
  const record = await generationAt(objects, cluster, { atMs: atMs ?? Infinity, after: candidate?.generation ?? 0 });
  if (record === undefined) return candidate?.id;
  // Once another restore has followed, a generation's initial checkpoint may have been pruned, which is not damage.
  if (record.generation < (await recordedOrSpareGeneration(objects, cluster)))
    return listed.find(({ id }) => id === record.manifestId)?.id;
  if (record.manifestId !== null) return record.manifestId;
  throw new AppError(
    "checkpoint-unknown",
    `generation ${record.generation} of ${cluster} began empty and has no checkpoint yet`,
    {
      hint: "Take one: `patina checkpoint create`. Or name one of an earlier generation by its id.",
    },
  );
}

/**
 * Returns the manifests that are needed to restore a checkpoint, in order: its base, the deltas in between, and its
 * own.
 */
export async function readChain(objects: ObjectStore, cluster: string, which: string): Promise<Manifest[]> {
  const chain = [await readManifest(objects, cluster, which)];
  // Keep prepending the parent of the chain's first manifest until that is a base, which has no parent.
  for (let first = chain[0]; first !== undefined && first.parent !== null; first = chain[0]) {
    const parentParts = partsOfId(first.parent);
    const isEarlier =
      parentParts !== undefined && parentParts.takenAtMs <= first.takenAtMs && first.parent !== first.id;
    if (!isEarlier || chain.length > CHAIN_MAX) {
      const key = manifestKey(cluster, first.id);
      throw damageIn(first.id, damageError(damaged(key, "an earlier parent", first.parent)));
    }
    chain.unshift(await readParent(objects, cluster, first.parent, first.id));
  }
  return chain;
}

/**
 * S3 reports its time in whole seconds, so a checkpoint from the same second as `atMs` may contain later writes. This
 * function drops such a checkpoint if the timestamp of its latest write is after `atMs`.
 */
async function withoutLaterWrites(
  objects: ObjectStore,
  cluster: string,
  allCheckpoints: CatalogEntry[],
  atMs: number,
): Promise<CatalogEntry[]> {
  const idsWithLaterWrites = new Set<string>();
  for (const { id } of allCheckpoints.filter(({ takenAtMs }) => takenAtMs === atMs - (atMs % 1000))) {
    const manifest = await readManifest(objects, cluster, id).catch((thrown: unknown) => {
      if (!isUnreadable(thrown)) throw thrown; // A restore reports the damage.
    });
    if (manifest !== undefined && hlcToMs(BigInt(manifest.hlc)) > atMs) idsWithLaterWrites.add(id);
  }
  return allCheckpoints.filter(({ id }) => !idsWithLaterWrites.has(id));
}

async function readParent(objects: ObjectStore, cluster: string, id: string, child: string): Promise<Manifest> {
  try {
    const bytes = await objects.get(manifestKey(cluster, id));
    if (bytes !== undefined) return parseManifest(cluster, id, bytes);
    throw damageError(missing(manifestKey(cluster, id), `the parent of ${child}`));
  } catch (thrown) {
    throw damageIn(id, thrown);
  }
}

async function unknownCheckpointError(objects: ObjectStore, cluster: string, which: string): Promise<AppError> {
  const ids = (await listCheckpoints(objects, cluster)).map(({ id }) => id).reverse();
  const named = ids.slice(0, NAMED_MAX);
  const more = ids.length > named.length ? ` and ${ids.length - named.length} older` : "";
  const what = which === "latest" ? "any checkpoint" : `checkpoint ${which}`;
  const there = ids.length === 0 ? "there is none" : `there are ${named.join(", ")}${more}`;
  return new AppError("checkpoint-unknown", `${objects.url} does not hold ${what} of ${cluster}: ${there}`, {
    hint:
      ids.length === 0
        ? "Take one: `patina checkpoint create`."
        : `Name one of these, \`latest\`, or a time such as ${TIME_FORMS}.`,
    details: { checkpoints: named },
  });
}
