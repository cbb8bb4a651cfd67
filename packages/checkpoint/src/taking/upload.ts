/**
 * Uploads an image or a delta in chunks, and returns its description. An object's name has its content and the day on which the upload
 * began, so checkpoints share objects only within a day. No checkpoint then depends on an object that a bucket's expiry rule is about
 * to delete, or that garbage collection has marked: both take only older ones.
 */
import { stat } from "node:fs/promises";
import { AppError } from "@patina/base";
import { forEachConcurrent } from "../for-each-concurrent.js";
import { GRACE_MS } from "../gc/gc-timing.js";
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
  /** By the store's clock. */
  readonly beganMs: number;
  readonly limits: CheckpointLimits;
  readonly pack?: Pack | undefined;
  readonly onProgress: OnProgress;
}

/** Objects of one content and day. A further one is written only if all before it are damaged. */
const COPIES_A_DAY = 100;
/** Asking whether an object exists costs as much as sending one of this size. */
const SENT_UNASKED_BYTES_MAX = 256 << 10;

/** Continues an interrupted upload of the same day, since existing chunks are reused. */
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

/** Writes the chunk, or finds an intact object of it. An existing object is read, since its size does not show a flipped bit. */
async function putChunk(
  { objects, cluster, beganMs }: Upload,
  { id, bytes }: Chunk,
  { stored, codec }: PackedChunk,
): Promise<ChunkDescription> {
  const first = Math.floor(beganMs / GRACE_MS) * COPIES_A_DAY;
  for (let copy = first; copy < first + COPIES_A_DAY; copy++) {
    const key = chunkKey(cluster, objects.contentName(id), copy);
    const described = { id, bytes, stored: stored.length, codec, ...(copy === 0 ? {} : { copy }) };
    const mayBeNew = stored.length <= SENT_UNASKED_BYTES_MAX || (await objects.head(key)) === undefined;
    if (mayBeNew && (await objects.putIfAbsent(key, stored)) === "created") return described;
    if ((await objects.head(key))?.isArchived === true) continue; // A new checkpoint must be restorable at once.
    const whole = await intactObject(objects, key, described);
    if (whole !== undefined) return whole.described;
  }
  throw new AppError("object-store", `${objects.url} has damaged ${COPIES_A_DAY} copies of one chunk today`, {
    hint: "Do not rely on this store: `patina checkpoint doctor` tests it.",
    details: { store: objects.url },
  });
}
