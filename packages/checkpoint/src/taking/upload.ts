/** Uploads an image or a delta in chunks, each of which is stored once, and returns its description. */
import { stat } from "node:fs/promises";
import { AppError } from "@patina/base";
import { forEachConcurrent } from "../for-each-concurrent.js";
import { unusableObjects } from "../gc/damage-marks.js";
import { intactObject } from "./chunk-object.js";
import { type Chunk, type Pack, type PackedChunk, readChunks } from "./chunking.js";
import { chunkKey } from "../manifest/keys.js";
import type { CheckpointLimits } from "../limits.js";
import type { ChunkDescription, ContentDescription } from "../manifest/manifest.js";
import type { ObjectStore } from "../object-store.js";
import type { OnProgress } from "../progress.js";

export interface Upload {
  readonly objects: ObjectStore;
  readonly cluster: string;
  readonly path: string;
  readonly limits: CheckpointLimits;
  readonly pack?: Pack | undefined;
  readonly onProgress: OnProgress;
}

/**
 * Continues an interrupted upload, since existing chunks are reused. Chunks whose objects are being deleted or are damaged are
 * written again, to objects with other names.
 */
export async function uploadContent(upload: Upload): Promise<ContentDescription> {
  const { objects, cluster, path, limits, pack, onProgress } = upload;
  const total = (await stat(path)).size;
  const reader = readChunks(path, limits.chunkBytes, pack);
  const chunks: ChunkDescription[] = [];
  const unusable = await unusableObjects(objects, cluster);
  let done = 0;
  await forEachConcurrent(reader, limits.concurrency, async (chunk) => {
    chunks[chunk.index] = await putChunk({ objects, cluster, unusable }, chunk, await chunk.pack());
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

/**
 * Uses the first object of this content that is not excluded, and writes it if it is missing. An existing object of the right
 * size is trusted, since a truncated one has another size. An object of another size may come from another compressor, so it is
 * read and checked.
 */
async function putChunk(
  { objects, cluster, unusable }: { objects: ObjectStore; cluster: string; unusable: ReadonlySet<string> },
  { id, bytes }: Chunk,
  { stored, codec }: PackedChunk,
): Promise<ChunkDescription> {
  for (let copy = 0; ; copy++) {
    const key = chunkKey(cluster, objects.contentName(id), copy);
    if (unusable.has(key)) continue;
    const described = { id, bytes, stored: stored.length, codec, ...(copy === 0 ? {} : { copy }) };
    const present = await objects.head(key);
    if (present?.isArchived === true) continue; // A new checkpoint must be restorable at once.
    if (present?.bytes === stored.length) return described;
    if (present === undefined && (await objects.putIfAbsent(key, stored)) === "created") return described;
    // If it is damaged, the next copy is used. Older checkpoints may still refer to this object.
    const whole = await intactObject(objects, key, described);
    if (whole !== undefined) return whole.described;
  }
}
