/**
 * Uploads a checkpoint's file in chunks, and returns the description of the content for the manifest.
 *
 * A chunk is stored under its content hash and a copy number, and an existing copy is reused. Each day has its own
 * range of copy numbers, so only copies from the same day are reused. Otherwise, a new checkpoint could depend on an
 * old copy that pruning, or a bucket's expiry rule, is about to delete.
 */
import { stat } from "node:fs/promises";
import { AppError } from "@patina/base";
import { forEachConcurrent } from "../for-each-concurrent.ts";
import { GRACE_MS } from "../gc/gc-timing.ts";
import { readCopyIfIntact } from "./chunk-object.ts";
import type { Pack, PackedChunk } from "./chunk-codec.ts";
import { type Chunk, readChunks } from "./chunking.ts";
import { chunkKey } from "../manifest/keys.ts";
import type { CheckpointLimits } from "../limits.ts";
import type { ChunkDescription, ContentDescription } from "../manifest/manifest.ts";
import type { ObjectStore } from "../object-store.ts";
import type { OnProgress } from "../progress.ts";

export interface Upload {
  readonly objects: ObjectStore;
  readonly cluster: string;
  readonly path: string;
  /** When the upload began, by the store's clock. */
  readonly beganMs: number;
  readonly limits: CheckpointLimits;
  readonly pack?: Pack | undefined;
  readonly onProgress: OnProgress;
}

/**
 * The size of each day's range of copy numbers. A chunk needs a further copy only if its earlier copies are unusable.
 */
const COPIES_A_DAY = 100;
/**
 * Chunks up to this size are sent without checking whether they exist, because the check would cost as much as the
 * upload.
 */
const UNCHECKED_PUT_BYTES_MAX = 256 << 10;

/** Existing chunks are reused, so this call resumes an upload that was interrupted on the same day. */
export async function uploadContent(upload: Upload): Promise<ContentDescription> {
  const { path, limits, pack, onProgress } = upload;
  const total = (await stat(path)).size;
  const reader = readChunks(path, limits.chunkBytes, pack);
  const chunks: ChunkDescription[] = [];
  let done = 0;
  await forEachConcurrent(reader, limits.concurrency, async (chunk) => {
    chunks[chunk.index] = await putChunk(upload, chunk, await chunk.pack());
    done += chunk.bytes;
    onProgress({ phase: "upload", done, total });
  });
  if (done !== total) {
    throw new AppError("store-failed", `${path} changed while it was read: ${total} bytes became ${done}`, {
      hint: "Checkpoint an image, never a database in use.",
    });
  }
  return { bytes: total, sha256: reader.sha256(), chunks };
}

/** Stores a chunk under today's first free copy number, unless it finds a usable copy on the way. */
async function putChunk(
  { objects, cluster, beganMs }: Upload,
  { id, bytes }: Chunk,
  { stored, codec }: PackedChunk,
): Promise<ChunkDescription> {
  // Pruning's grace period, `GRACE_MS`, is one day. Day 7 thus has the copy numbers 700 to 799.
  const firstCopyOfDay = Math.floor(beganMs / GRACE_MS) * COPIES_A_DAY;
  for (let copy = firstCopyOfDay; copy < firstCopyOfDay + COPIES_A_DAY; copy++) {
    const key = chunkKey(cluster, objects.contentName(id), copy);
    // The manifest's format omits a copy number of 0.
    const described = { id, bytes, stored: stored.length, codec, ...(copy === 0 ? {} : { copy }) };
    const isSmall = stored.length <= UNCHECKED_PUT_BYTES_MAX;
    const shouldSend = isSmall || (await objects.head(key)) === undefined;
    if (shouldSend && (await objects.putIfAbsent(key, stored)) === "created") return described;

    // This copy already exists. Skip an archived copy, because a new checkpoint must be restorable at once.
    const existing = await objects.head(key);
    if (existing?.isArchived === true) continue;
    // Read the copy in full before reusing it, because its size would not reveal a flipped bit.
    const intactCopy = await readCopyIfIntact(objects, key, described);
    if (intactCopy !== undefined) return intactCopy.described;
  }
  throw new AppError("object-store", `${objects.url} has damaged ${COPIES_A_DAY} copies of one chunk today`, {
    hint: "Do not rely on this store: `patina checkpoint doctor` tests it.",
    details: { store: objects.url },
  });
}
