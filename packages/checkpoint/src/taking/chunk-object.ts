/**
 * Reads and verifies one chunk (a piece of a checkpoint's data) from the object store. Several objects may hold the
 * same chunk, because each day's uploads write their own copy. If the object that a manifest names is damaged, any
 * intact copy is used instead, such as one from a later checkpoint.
 */
import { damaged, type Finding, findingOf, missing } from "../manifest/damage.ts";
import { STORED_BYTES_MAX } from "../limits.ts";
import { chunkKey } from "../manifest/keys.ts";
import { type ChunkDescription, chunkKeyOf } from "../manifest/manifest.ts";
import type { ObjectStore } from "../object-store.ts";
import { decodeChunk, type Unpack } from "./chunk-codec.ts";

export interface ChunkRead {
  /** The uncompressed content, or undefined if no copy is intact. */
  readonly plain?: Uint8Array;
  /** The problem with the object that the manifest names. It is set even if another copy supplied the content. */
  readonly finding?: Finding;
}

/** Reports damage in its result. Other errors, such as an unreachable store, are thrown. */
export async function readChunk(
  objects: ObjectStore,
  cluster: string,
  chunk: ChunkDescription,
  unpack?: Unpack,
): Promise<ChunkRead> {
  const key = chunkKeyOf(objects, cluster, chunk);
  const contentOrFinding = await readObject(objects, key, chunk, unpack);
  if (contentOrFinding instanceof Uint8Array) return { plain: contentOrFinding };
  for (const copy of await copiesOf(objects, cluster, chunk)) {
    const plain = copy === key ? undefined : (await readCopyIfIntact(objects, copy, chunk, unpack))?.plain;
    if (plain !== undefined) return { plain, finding: contentOrFinding };
  }
  return { finding: contentOrFinding };
}

/** Returns undefined if the object that the manifest names, or a copy of it, has the right size. */
export async function findChunkSizeProblem(
  objects: ObjectStore,
  cluster: string,
  chunk: ChunkDescription,
): Promise<Finding | undefined> {
  const key = chunkKeyOf(objects, cluster, chunk);
  const found = await objects.head(key);
  if (found?.bytes === chunk.stored) return undefined;
  for (const copy of await copiesOf(objects, cluster, chunk)) {
    if (copy !== key && (await objects.head(copy))?.bytes === chunk.stored) return undefined;
  }
  if (found === undefined) return missing(key, `${chunk.stored} bytes`);
  return damaged(key, `${chunk.stored} bytes`, `${found.bytes} bytes`);
}

/** Tries each compression codec, and returns the content with a description (`described`) that fits this copy. */
export async function readCopyIfIntact(
  objects: ObjectStore,
  key: string,
  wanted: ChunkDescription,
  unpack?: Unpack,
): Promise<{ readonly described: ChunkDescription; readonly plain: Uint8Array } | undefined> {
  const facts = await objects.head(key);
  if (facts === undefined || facts.bytes > STORED_BYTES_MAX) return undefined;
  const stored = await bytesOf(objects, key, wanted);
  if (!(stored instanceof Uint8Array)) return undefined;
  for (const codec of ["brotli", "none"] as const) {
    const described: ChunkDescription = { ...wanted, codec, stored: stored.length };
    const plain = await decodeChunk(key, described, stored, unpack);
    if (plain instanceof Uint8Array) return { described, plain };
  }
  return undefined;
}

async function readObject(
  objects: ObjectStore,
  key: string,
  chunk: ChunkDescription,
  unpack: Unpack | undefined,
): Promise<Uint8Array | Finding> {
  const stored = await bytesOf(objects, key, chunk);
  return stored instanceof Uint8Array ? decodeChunk(key, chunk, stored, unpack) : stored;
}

/** Returns the stored bytes, or a finding if the object is missing, corrupt or fails authentication. */
async function bytesOf(objects: ObjectStore, key: string, chunk: ChunkDescription): Promise<Uint8Array | Finding> {
  try {
    return (await objects.get(key)) ?? missing(key, `${chunk.stored} bytes`);
  } catch (thrown) {
    return findingOf(thrown, key);
  }
}

/** Lists the keys of all objects with this chunk's content. They all start with the key that has no copy number. */
async function copiesOf(objects: ObjectStore, cluster: string, { id }: ChunkDescription): Promise<string[]> {
  const keyPrefix = chunkKey(cluster, objects.contentName(id));
  return (await objects.list(keyPrefix)).map(({ key }) => key);
}
