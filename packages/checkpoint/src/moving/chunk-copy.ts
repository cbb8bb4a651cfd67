/**
 * Copies one chunk (a compressed piece of a checkpoint's data) to another object store, for `StoreCopy`.
 *
 * A store may hold the same chunk in several objects, whose keys differ in a copy number. The checkpoint's manifest
 * names one of them, with its compressed size. If that object is damaged, the content is taken from any of the others.
 */
import { damaged, damageError, type Finding } from "../manifest/damage.ts";
import { type ChunkDescription, chunkKeyOf } from "../manifest/manifest.ts";
import type { ObjectStore } from "../object-store.ts";
import { isDamage } from "../store-failure.ts";
import { decodeChunk, packInCallingThread } from "../taking/chunk-codec.ts";
import { readChunk } from "../taking/chunk-object.ts";

interface CopiedChunk {
  /** The bytes that this call wrote and read back. A write under another copy number is not read back, so it is 0. */
  readonly verifiedBytes: number;
  /** What is wrong with the chunk, if the old store has no intact object for it. */
  readonly finding?: Finding | undefined;
}

export async function copyChunk(
  from: ObjectStore,
  to: ObjectStore,
  cluster: string,
  chunk: ChunkDescription,
): Promise<CopiedChunk> {
  // The keys can differ, because an encrypted store derives its object names from its encryption key.
  const sourceKey = chunkKeyOf(from, cluster, chunk);
  const targetKey = chunkKeyOf(to, cluster, chunk);
  const wasCopiedEarlier = (await readIfIntact(to, targetKey, chunk)) !== undefined; // By an interrupted run.
  if (wasCopiedEarlier) return { verifiedBytes: 0 };
  const stored = await readIfIntact(from, sourceKey, chunk);
  if (stored !== undefined) {
    await writeAndVerify(to, targetKey, stored);
    return { verifiedBytes: stored.length };
  }

  // The named object is damaged, so look for the content in the others, and compress it again.
  const { plain: content, finding } = await readChunk(from, cluster, chunk);
  if (content === undefined) return { verifiedBytes: 0, finding };
  const { stored: recompressed } = await packInCallingThread(content);
  if (await matchesManifest(targetKey, chunk, recompressed)) {
    await writeAndVerify(to, targetKey, recompressed);
    return { verifiedBytes: recompressed.length };
  }
  // The content has compressed differently this time. Under the key that the manifest names, readers would reject these
  // bytes as damaged. Under another copy number, they accept any compression.
  const fallbackKey = chunkKeyOf(to, cluster, { ...chunk, copy: (chunk.copy ?? 0) + 1 });
  await to.putIfAbsent(fallbackKey, recompressed);
  return { verifiedBytes: 0 };
}

/** Returns the stored bytes, or undefined if the object is missing or damaged. */
async function readIfIntact(store: ObjectStore, key: string, chunk: ChunkDescription): Promise<Uint8Array | undefined> {
  const stored = await store.get(key).catch((thrown: unknown) => {
    if (!isDamage(thrown)) throw thrown;
    return undefined;
  });
  if (stored === undefined) return undefined;
  return (await matchesManifest(key, chunk, stored)) ? stored : undefined;
}

async function matchesManifest(key: string, chunk: ChunkDescription, stored: Uint8Array): Promise<boolean> {
  const contentOrProblem = await decodeChunk(key, chunk, stored);
  return contentOrProblem instanceof Uint8Array;
}

/** Writes an object, and throws unless the store then returns the same bytes. */
export async function writeAndVerify(store: ObjectStore, key: string, bytes: Uint8Array): Promise<void> {
  await store.putIfAbsent(key, bytes);
  const readBack = await store.get(key);
  if (readBack === undefined || Buffer.compare(readBack, bytes) !== 0)
    throw damageError(damaged(`${key} in ${store.url}`, "the bytes that were copied", "others"));
}
