/**
 * Reads everything that pruning needs to know about a cluster's checkpoints: their manifests and chunks, the trash
 * lists of earlier runs, and the proofs (records of successful test restores). It also collects the pinned checkpoints,
 * which must be kept whatever their age. `prune.ts` reads this inventory once, and bases the whole run on it.
 */
import type { AppError } from "@patina/base";
import { forEachConcurrent } from "../for-each-concurrent.ts";
import type { CatalogEntry } from "../manifest/branches.ts";
import { manifestKey } from "../manifest/keys.ts";
import { listCheckpoints } from "../manifest/list-checkpoints.ts";
import { chunkKeyOf, type Manifest, parseManifest } from "../manifest/manifest.ts";
import type { ObjectStore } from "../object-store.ts";
import { listProofs, type Proof, readProofs } from "../proof/proof.ts";
import type { RetentionFacts, StoredCheckpoint } from "../retention/retention.ts";
import { isDamage } from "../store-failure.ts";
import { readPins } from "./pin.ts";
import { pinnedByHistory } from "./pinned-checkpoints.ts";
import { readTrashLists, type TrashList } from "./trash-list.ts";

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
 * Throws `checkpoint-damaged` if a manifest is unreadable, and no later base (full checkpoint) has passed a test
 * restore. The damaged checkpoint may then still be needed, and any chunk might belong to it, so none can be deleted.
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
  for (const [id, reason] of await pinnedByHistory(objects, cluster, checkpoints)) pinned.set(id, reason);
  const manifests = await readManifests(objects, cluster, checkpoints);
  const verified = new Set(proofs.keys());
  for (const { id } of manifests.unreadable) verified.delete(id);
  assertDamageIsObsolete(manifests, verified);
  return { nowMs, trashLists, pinned, proofs, verified, stored: manifests.stored, chunks: manifests.chunks };
}

interface ManifestContents {
  /** All checkpoints. One whose manifest is unreadable appears without a parent and without chunks. */
  readonly stored: StoredCheckpoint[];
  readonly chunks: Map<string, readonly string[]>;
  readonly unreadable: { readonly id: string; readonly takenAtMs: number; readonly error: AppError }[];
}

async function readManifests(
  objects: ObjectStore,
  cluster: string,
  checkpoints: readonly CatalogEntry[],
): Promise<ManifestContents> {
  const contents: ManifestContents = { stored: [], chunks: new Map(), unreadable: [] };
  await forEachConcurrent(checkpoints, READS_AT_ONCE, async (checkpoint) => {
    const { id, takenAtMs } = checkpoint;
    let manifest: Manifest | undefined;
    try {
      manifest = await readManifestIfPresent(objects, cluster, id);
      if (manifest === undefined) return; // Another run has deleted it meanwhile.
    } catch (error) {
      if (!isDamage(error)) throw error;
      contents.unreadable.push({ id, takenAtMs, error });
    }
    contents.stored.push({ ...checkpoint, parent: manifest?.parent ?? null, isManual: manifest?.manual === true });
    contents.chunks.set(id, manifest?.content.chunks.map((chunk) => chunkKeyOf(objects, cluster, chunk)) ?? []);
  });
  return contents;
}

async function readManifestIfPresent(objects: ObjectStore, cluster: string, id: string): Promise<Manifest | undefined> {
  const bytes = await objects.get(manifestKey(cluster, id));
  return bytes === undefined ? undefined : parseManifest(cluster, id, bytes);
}

/** Throws the error of an unreadable manifest, unless a later base (full checkpoint) has passed a test restore. */
function assertDamageIsObsolete({ stored, unreadable }: ManifestContents, verified: ReadonlySet<string>): void {
  const verifiedBases = stored.filter(({ id }) => verified.has(id));
  // This is -Infinity if no base is verified, so that any unreadable manifest blocks pruning.
  const newestVerifiedMs = Math.max(...verifiedBases.map(({ takenAtMs }) => takenAtMs));
  const blocking = unreadable.find(({ takenAtMs }) => takenAtMs >= newestVerifiedMs);
  if (blocking !== undefined) throw blocking.error;
}
