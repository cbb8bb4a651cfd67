/**
 * Reads everything that pruning needs to know about a cluster's checkpoints: their manifests and chunks, the trash
 * lists of earlier runs, and the proofs (records of successful test restores). It also collects the pinned checkpoints,
 * which must be kept whatever their age. `prune.ts` reads this inventory once, and bases the whole run on it.
 */
import type { AppError } from "@patina/base";
import { forEachConcurrent } from "../for-each-concurrent.js";
import { tryReadManifest, includes } from "../manifest/branches.js";
import { listCheckpoints } from "../manifest/catalog.js";
import { latestGeneration } from "../manifest/generation.js";
import { manifestKey, INITIAL_CHECKPOINT_GENERATION, partsOfId } from "../manifest/keys.js";
import { readLostWrites } from "../manifest/lost-writes.js";
import { chunkKeyOf, type Manifest, parseManifest } from "../manifest/manifest.js";
import type { ObjectStore } from "../object-store.js";
import { isDamage } from "../store-failure.js";
import { listProofs, type Proof, readProofs } from "../proof/proof.js";
import type { StoredCheckpoint, RetentionFacts } from "../retention/retention.js";
import { readPins } from "./pin.js";
import { readTrashLists, type TrashList } from "./trash-list.js";

export interface Inventory extends RetentionFacts {
  /** The keys of each checkpoint's chunks, by the checkpoint's id. */
  readonly chunks: ReadonlyMap<string, readonly string[]>;
  /** The newest intact proof of each verified base, by the base's id. */
  readonly proofs: ReadonlyMap<string, Proof>;
  readonly trashLists: readonly TrashList[];
}

/** Manifests are small, so parallel reads hide the latency. */
const READS_AT_ONCE = 16;

/**
 * Throws `checkpoint-damaged` if a manifest is unreadable, because any chunk might belong to it, so nothing can safely
 * be deleted. Once a later base has been verified, the unreadable checkpoint is no longer needed, and stops blocking.
 */
export async function readInventory(objects: ObjectStore, cluster: string): Promise<Inventory> {
  const nowMs = await objects.now(); // Read first, so that objects that appear meanwhile count as new.
  const trashLists = await readTrashLists(objects, cluster);
  // Maps the id of each checkpoint that must be kept to the reason. More are added below.
  const pinned = await readPins(objects, cluster, nowMs);
  const proofs = await readProofs(objects, cluster);
  // `listProofs` includes damaged proofs, whereas `proofs` has only the intact ones.
  for (const base of (await listProofs(objects, cluster)).keys())
    if (!proofs.has(base)) pinned.set(base, "the record of its test restore is damaged");
  const checkpoints = await listCheckpoints(objects, cluster);
  // Keep the checkpoint that the last restore started from. If its record is damaged, keep every checkpoint that a
  // restore has prepared; their ids have a special generation number.
  const generationRecord = await orDamage(latestGeneration(objects, cluster));
  if (generationRecord instanceof Error) {
    for (const { id } of checkpoints.filter(({ generation }) => generation === INITIAL_CHECKPOINT_GENERATION))
      pinned.set(id, "the record of the newest generation is damaged, and may name it");
  } else if (generationRecord !== undefined && generationRecord.manifestId !== null) {
    pinned.set(generationRecord.manifestId, `generation ${generationRecord.generation} began with it`);
  }
  for (const id of await checkpointsWithMissingWrites(objects, cluster, checkpoints.at(-1)?.id))
    pinned.set(id, "it has writes that the newest checkpoint lacks");
  const stored: StoredCheckpoint[] = [];
  const chunks = new Map<string, readonly string[]>();
  const unreadable: { readonly id: string; readonly takenAtMs: number; readonly error: AppError }[] = [];
  await forEachConcurrent(checkpoints, READS_AT_ONCE, async ({ id, ...parts }) => {
    const manifestOrDamage = await orDamage(manifestOf(objects, cluster, id));
    if (manifestOrDamage === undefined) return; // Another run has deleted it meanwhile.
    if (manifestOrDamage instanceof Error) unreadable.push({ id, takenAtMs: parts.takenAtMs, error: manifestOrDamage });
    const manifest = manifestOrDamage instanceof Error ? undefined : manifestOrDamage;
    stored.push({ id, ...parts, parent: manifest?.parent ?? null });
    chunks.set(id, manifest?.content.chunks.map((chunk) => chunkKeyOf(objects, cluster, chunk)) ?? []);
  });
  const verified = new Set(proofs.keys());
  for (const { id } of unreadable) verified.delete(id);
  // This is -Infinity if no base is verified, so that any unreadable manifest blocks pruning.
  const newestVerifiedMs = Math.max(...stored.flatMap(({ id, takenAtMs }) => (verified.has(id) ? takenAtMs : [])));
  const blocking = unreadable.find(({ takenAtMs }) => takenAtMs >= newestVerifiedMs);
  if (blocking !== undefined) throw blocking.error;
  return { nowMs, trashLists, pinned, proofs, verified, stored, chunks };
}

/**
 * Returns the checkpoints in which members have found writes that they lack, unless the newest checkpoint has those
 * writes by now.
 */
async function checkpointsWithMissingWrites(objects: ObjectStore, cluster: string, newestId = ""): Promise<string[]> {
  const generation = partsOfId(newestId)?.generation;
  const notes = generation === undefined ? [] : await readLostWrites(objects, cluster, generation);
  if (notes.length === 0) return [];
  const newest = (await tryReadManifest(objects, cluster, newestId)) ?? { holdings: {} };
  // The cause `ahead` means that the noted checkpoint had writes which the members lacked.
  return notes.flatMap((note) => (note.cause === "ahead" && !includes(newest, note) ? note.id : []));
}

async function manifestOf(objects: ObjectStore, cluster: string, id: string): Promise<Manifest | undefined> {
  const bytes = await objects.get(manifestKey(cluster, id));
  return bytes === undefined ? undefined : parseManifest(cluster, id, bytes);
}

/** Returns an error about damage instead of throwing it. Other errors are still thrown. */
async function orDamage<T>(reading: Promise<T>): Promise<T | AppError> {
  return reading.catch((thrown: unknown) => {
    if (isDamage(thrown)) return thrown;
    throw thrown;
  });
}
