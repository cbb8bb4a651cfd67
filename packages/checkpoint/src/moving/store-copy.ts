/**
 * Copies the checkpoints of all clusters to another object store, for `patina fleet move-store`. The new store may have
 * a different encryption key. Each object is checked before it is written, and read back afterwards. A manifest is
 * copied after its chunks, so a later pass can skip every checkpoint whose manifest has arrived.
 *
 * A damaged checkpoint is copied too, and stays recognisably damaged. If it were left out, a restore from the new store
 * would silently present an older state as the newest.
 */
import { forEachConcurrent } from "../for-each-concurrent.js";
import { damaged, damageError, type Finding, findingOf } from "../manifest/damage.js";
import { CONTENT_NAMED, clusterOfKey, manifestIdOf } from "../manifest/keys.js";
import { type ChunkDescription, chunkKeyOf, parseManifest } from "../manifest/manifest.js";
import type { ObjectStore } from "../object-store.js";
import { readChunk } from "../taking/chunk-object.js";
import { decodeChunk, packInCallingThread } from "../taking/chunking.js";

/**
 * These two limits keep at most 16 chunks in memory. Most checkpoints have one small chunk, so latency matters most.
 */
const RECORDS_AT_ONCE = 8;
const CHUNKS_AT_ONCE = 2;

/** These records are not copied, because they refer to work in the old store or to its object names. */
const LEFT_BEHIND = /^v1\/[^/]+\/(claims\/|pins\/|trash\/|damaged\/|check\.json$)/;
/**
 * Revocation notices and test restore records are trusted if they pass authentication. One that fails it in the old
 * store may be forged, so it must not be signed with the new key.
 */
const TRUSTED_IF_SIGNED = /^v1\/[^/]+\/(revoked|v)\//;
/** The placeholder for any other record that fails authentication in the old store. */
const UNREADABLE = Buffer.from("This record was damaged in the former store.");

export interface Copied {
  readonly checkpoints: number;
  readonly bytes: number;
  /** What was damaged or missing in the former store. */
  readonly findings: readonly Finding[];
}

export class StoreCopy {
  readonly #from: ObjectStore;
  readonly #to: ObjectStore;
  /**
   * The chunk copies that this pass has started, by key in the new store. A chunk that checkpoints share is copied only
   * once.
   */
  readonly #chunks = new Map<string, Promise<void>>();
  readonly #copied = { checkpoints: 0, bytes: 0, findings: [] as Finding[] };

  constructor(from: ObjectStore, to: ObjectStore) {
    this.#from = from;
    this.#to = to;
  }

  /** The totals of all passes so far. */
  get copied(): Copied {
    return this.#copied;
  }

  /** Copies what the new store lacks now. */
  async pass(onProgress: (done: number, total: number) => void = () => undefined): Promise<void> {
    this.#chunks.clear(); // An agent may have rewritten a chunk that was missing in the previous pass.
    const present = new Set((await this.#to.list("v1/")).map(({ key }) => key));
    // Chunks (`CONTENT_NAMED`) are left out here, because they are copied together with their manifests.
    const keysToCopy = (await this.#from.list("v1/"))
      .map(({ key }) => key)
      .filter((key) => !present.has(key) && !CONTENT_NAMED.test(key) && !LEFT_BEHIND.test(key));
    let done = 0;
    // Copy the manifests first, because the other records refer to checkpoints.
    for (const areManifests of [true, false]) {
      const keys = keysToCopy.filter((key) => (manifestIdOf(key) !== undefined) === areManifests);
      await forEachConcurrent(keys, RECORDS_AT_ONCE, async (key) => {
        await this.#copyRecord(key);
        onProgress(++done, keysToCopy.length);
      });
    }
  }

  /** Copies one object that is not a chunk. If the object is a manifest, its chunks are copied first. */
  async #copyRecord(key: string): Promise<void> {
    const bytes = await this.#from.get(key).catch((thrown: unknown) => {
      this.#copied.findings.push(findingOf(thrown, key));
      return UNREADABLE;
    });
    if (bytes === undefined) return; // It was pruned meanwhile.
    if (bytes === UNREADABLE && TRUSTED_IF_SIGNED.test(key)) return;
    const id = manifestIdOf(key);
    const cluster = clusterOfKey(key) ?? "";
    if (id !== undefined && bytes !== UNREADABLE) {
      await forEachConcurrent(this.#chunksIn(cluster, id, bytes, key), CHUNKS_AT_ONCE, async (chunk) => {
        const targetKey = chunkKeyOf(this.#to, cluster, chunk);
        if (!this.#chunks.has(targetKey)) this.#chunks.set(targetKey, this.#copyChunk(cluster, chunk));
        await this.#chunks.get(targetKey);
      });
      this.#copied.checkpoints++;
    }
    await this.#write(key, bytes);
  }

  /** Returns the chunks that a manifest lists. A damaged manifest is recorded as a finding, and gives no chunks. */
  #chunksIn(cluster: string, id: string, bytes: Uint8Array, key: string): readonly ChunkDescription[] {
    try {
      return parseManifest(cluster, id, bytes).content.chunks;
    } catch (thrown) {
      this.#copied.findings.push(findingOf(thrown, key));
      return [];
    }
  }

  async #copyChunk(cluster: string, chunk: ChunkDescription): Promise<void> {
    // The keys can differ, because an encrypted store derives its object names from its encryption key.
    const sourceKey = chunkKeyOf(this.#from, cluster, chunk);
    const targetKey = chunkKeyOf(this.#to, cluster, chunk);
    if ((await intactAt(this.#to, targetKey, chunk)) !== undefined) return; // An interrupted run has written it.
    const stored = await intactAt(this.#from, sourceKey, chunk);
    if (stored !== undefined) return this.#write(targetKey, stored);
    const { plain, finding } = await readChunk(this.#from, cluster, chunk);
    if (plain === undefined) {
      if (finding !== undefined) this.#copied.findings.push(finding);
      return;
    }
    // The chunk's own object is damaged, but another object had the same content. Compressing it again may give bytes
    // that do not match the manifest. Readers accept such bytes only as a fallback copy, so they then go under another
    // key.
    const packed = (await packInCallingThread(plain)).stored;
    const matchesManifest = (await decodeChunk(targetKey, chunk, packed)) instanceof Uint8Array;
    const fallbackKey = chunkKeyOf(this.#to, cluster, { ...chunk, copy: (chunk.copy ?? 0) + 1 });
    if (matchesManifest) await this.#write(targetKey, packed);
    else await this.#to.putIfAbsent(fallbackKey, packed);
  }

  async #write(key: string, bytes: Uint8Array): Promise<void> {
    await this.#to.putIfAbsent(key, bytes);
    const readBack = await this.#to.get(key);
    if (readBack === undefined || Buffer.compare(readBack, bytes) !== 0)
      throw damageError(damaged(`${key} in ${this.#to.url}`, "the bytes that were copied", "others"));
    this.#copied.bytes += bytes.length;
  }
}

/** Returns the stored bytes if they decode to the chunk, or undefined if the object is missing or damaged. */
async function intactAt(objects: ObjectStore, key: string, chunk: ChunkDescription): Promise<Uint8Array | undefined> {
  // `findingOf` rethrows every error that is not about damage.
  const stored = await objects.get(key).catch((thrown: unknown) => void findingOf(thrown, key));
  return stored !== undefined && (await decodeChunk(key, chunk, stored)) instanceof Uint8Array ? stored : undefined;
}
