/**
 * Stores a file, which is a database image or a delta, as a checkpoint. It uploads the file in chunks, then writes the
 * manifest that describes the checkpoint, and reads the manifest back. The checkpoint is invisible until its manifest
 * exists. An interrupted upload therefore never looks complete, and two members can safely upload at the same time.
 */
import { AppError, asAppError, messageOf } from "@patina/base";
import { UPLOAD_MS_MAX } from "../gc/gc-timing.ts";
import { chunkKey, manifestKey } from "../manifest/keys.ts";
import type { Pack } from "./chunk-codec.ts";
import { checkLimits, type CheckpointLimits, DEFAULT_LIMITS } from "../limits.ts";
import {
  buildManifest,
  type CheckpointFacts,
  type ContentDescription,
  type Manifest,
  manifestBytes,
} from "../manifest/manifest.ts";
import type { ObjectStore } from "../object-store.ts";
import { ignoreProgress, type OnProgress } from "../progress.ts";
import { uploadContent } from "./upload.ts";

export interface TakeCheckpoint {
  readonly objects: ObjectStore;
  readonly cluster: string;
  /**
   * The file to upload. For a base, it is a self-contained SQLite file without the node's own state, which no process
   * may be writing to. For the other levels, it holds the changes since the parent checkpoint.
   */
  readonly path: string;
  readonly facts: CheckpointFacts;
  readonly limits?: Partial<CheckpointLimits>;
  /** The compression function. The default runs in Node's thread pool. */
  readonly pack?: Pack;
  readonly onProgress?: OnProgress;
}

export async function takeCheckpoint(take: TakeCheckpoint): Promise<Manifest> {
  const { objects, cluster, path, facts, onProgress = ignoreProgress } = take;
  const limits = { ...DEFAULT_LIMITS, ...take.limits };
  checkLimits(limits);
  const beganMs = await objects.now();
  const content = await uploadContent({ objects, cluster, path, beganMs, limits, pack: take.pack, onProgress });
  const manifest = buildManifest(cluster, facts, content);
  await assertUploadInTime(objects, beganMs);
  await assertFirstChunkExists(objects, cluster, content);
  onProgress({ phase: "publish", done: content.bytes, total: content.bytes });
  const key = manifestKey(cluster, manifest.id);
  await publish(objects, key, manifestBytes(manifest));
  // The host may have been suspended, even for hours, after the last check of the clock.
  await assertUploadInTime(objects, beganMs).catch(async (late: unknown) => withdraw(objects, key, asAppError(late)));
  onProgress({ phase: "done", done: content.bytes, total: content.bytes });
  return manifest;
}

/** Deletes the manifest and throws the reason. If the manifest cannot be deleted, the error says so. */
async function withdraw(objects: ObjectStore, key: string, why: AppError): Promise<never> {
  try {
    await objects.delete(key);
  } catch (thrown) {
    throw new AppError(why.code, `${why.message}, and ${key} could not be withdrawn: ${messageOf(thrown)}`, {
      hint: `Delete ${key}: its data may be deleted. Then take the checkpoint again.`,
      details: { object: key },
    });
  }
  throw why;
}

/**
 * Throws if the upload has taken too long. Until the manifest exists, its chunks look unused, and pruning spares unused
 * chunks only for a limited time. A late manifest could therefore list chunks that are about to be deleted.
 */
async function assertUploadInTime(objects: ObjectStore, beganMs: number): Promise<void> {
  const tookMs = (await objects.now()) - beganMs;
  // A negative duration means that the store's clock was set back, so the real duration is unknown.
  if (tookMs >= 0 && tookMs < UPLOAD_MS_MAX) return;
  throw new AppError("object-store-timeout", `the upload took ${tookMs / 1000} s by the clock of ${objects.url}`, {
    hint: `Take the checkpoint again: uploaded parts are reused. An upload may take ${UPLOAD_MS_MAX / 3_600_000} hours.`,
  });
}

/**
 * Checks that the first chunk still exists. If the store was emptied during a long upload, it has only the later
 * chunks.
 */
async function assertFirstChunkExists(
  objects: ObjectStore,
  cluster: string,
  { chunks }: ContentDescription,
): Promise<void> {
  const [first, second] = chunks;
  // A single chunk was written only a moment ago, and needs no check.
  if (first === undefined || second === undefined) return;
  const key = chunkKey(cluster, objects.contentName(first.id), first.copy ?? 0);
  if ((await objects.head(key)) !== undefined) return;
  throw new AppError("object-store", `${objects.url} lost ${key} during the upload`, {
    hint: "Take the checkpoint again, and look for other lost ones: ops/runbooks/lost-bucket.md",
    details: { object: key, store: objects.url },
  });
}

/**
 * Writes the manifest and reads it back. An existing identical object is fine, since it comes from an attempt whose
 * response was lost.
 */
async function publish(objects: ObjectStore, key: string, bytes: Uint8Array): Promise<void> {
  await objects.putIfAbsent(key, bytes);
  const stored = await objects.get(key);
  if (stored !== undefined && Buffer.from(stored).equals(bytes)) return;
  const got = stored === undefined ? "nothing" : `${stored.length} other bytes`;
  throw new AppError(
    "object-store",
    `${objects.url} answers ${key} with ${got} instead of the ${bytes.length} written`,
    {
      hint: "Do not rely on this store: it lost or changed data that it had acknowledged.",
      details: { object: key, store: objects.url },
    },
  );
}
