/**
 * Copies clusters' checkpoints to another object store, for `patina fleet move-store`. The new store may have
 * a different encryption key. Each object is checked before it is written, and read back afterwards. A manifest is
 * copied after its chunks, so a later pass can skip every checkpoint whose manifest has arrived.
 *
 * Chunks hold a checkpoint's data, and its manifest lists them. Every object that is not a chunk is called a record.
 *
 * A damaged checkpoint is copied too, and stays recognisably damaged. If it were left out, a restore from the new store
 * would silently present an older state as the newest.
 */
import { forEachConcurrent } from "../for-each-concurrent.ts";
import { type Finding, findingOf } from "../manifest/damage.ts";
import { clusterOfKey, clusterPrefix, CONTENT_NAMED, manifestIdOf } from "../manifest/keys.ts";
import { type ChunkDescription, chunkKeyOf, parseManifest } from "../manifest/manifest.ts";
import type { ObjectStore } from "../object-store.ts";
import { copyChunk, writeAndVerify } from "./chunk-copy.ts";

/**
 * These two limits keep at most 16 chunks in memory. Most checkpoints have one small chunk, so latency matters most.
 */
const RECORDS_AT_ONCE = 8;
const CHUNKS_AT_ONCE = 2;

/** These records are not copied, because they refer to work in the old store or to its object names. */
const LEFT_BEHIND = /^v1\/[^/]+\/(claims\/|moved\/|pins\/|trash\/|damaged\/|check\.json$)/;
/**
 * Revocation notices and test restore records are trusted if they pass authentication. One that fails it in the old
 * store may be forged, so it must not be signed with the new key.
 */
const TRUSTED_IF_SIGNED = /^v1\/[^/]+\/(revoked|v)\//;
/** The placeholder for any other record that fails authentication in the old store. */
const DAMAGE_PLACEHOLDER = Buffer.from("This record was damaged in the former store.");

/** Whether a move copies the object if it finds the key in a listing. Chunks are copied with their manifests instead. */
export function isCopiedRecord(key: string): boolean {
  return key.startsWith("v1/") && !CONTENT_NAMED.test(key) && !LEFT_BEHIND.test(key);
}

export interface Copied {
  readonly checkpoints: number;
  readonly bytes: number;
  /** What was damaged or missing in the former store. */
  readonly findings: readonly Finding[];
}

/** Selects clusters. By default, all are copied. */
interface Selection {
  readonly only?: string | undefined;
  readonly except?: readonly string[];
}

export class StoreCopy {
  readonly #prefix: string;
  readonly #except: readonly string[];
  readonly #from: ObjectStore;
  readonly #to: ObjectStore;
  /**
   * The chunk copies that this pass has started, by key in the new store. A chunk that checkpoints share is copied only
   * once.
   */
  readonly #startedChunkCopies = new Map<string, Promise<void>>();
  readonly #copied = { checkpoints: 0, bytes: 0, findings: [] as Finding[] };

  constructor(from: ObjectStore, to: ObjectStore, { only, except = [] }: Selection = {}) {
    this.#prefix = only === undefined ? "v1/" : clusterPrefix(only);
    this.#except = except;
    this.#from = from;
    this.#to = to;
  }

  /** The totals of all passes so far. */
  get copied(): Copied {
    return this.#copied;
  }

  /** Copies what the new store lacks now. */
  async copyMissing(onProgress: (done: number, total: number) => void = () => undefined): Promise<void> {
    this.#startedChunkCopies.clear(); // An agent may have rewritten a chunk that was missing in the previous pass.
    const present = new Set((await this.#to.list(this.#prefix)).map(({ key }) => key));
    const keysToCopy = (await this.#from.list(this.#prefix))
      .map(({ key }) => key)
      .filter((key) => !this.#except.includes(clusterOfKey(key) ?? ""))
      .filter((key) => !present.has(key) && isCopiedRecord(key));
    let done = 0;
    // Copy the manifests first, because the other records refer to checkpoints.
    const manifestKeys = keysToCopy.filter((key) => manifestIdOf(key) !== undefined);
    const otherKeys = keysToCopy.filter((key) => manifestIdOf(key) === undefined);
    for (const keys of [manifestKeys, otherKeys]) {
      await forEachConcurrent(keys, RECORDS_AT_ONCE, async (key) => {
        await this.#copyRecord(key);
        onProgress(++done, keysToCopy.length);
      });
    }
  }

  /** Copies one object that is not a chunk. If the object is a manifest, its chunks are copied first. */
  async #copyRecord(key: string): Promise<void> {
    const record = await this.#from.get(key).catch((thrown: unknown) => {
      this.#copied.findings.push(findingOf(thrown, key)); // `findingOf` rethrows errors that are not about damage.
      return "damaged" as const;
    });
    if (record === undefined) return; // It was pruned meanwhile.
    if (record === "damaged") {
      if (!TRUSTED_IF_SIGNED.test(key)) await this.#writeRecord(key, DAMAGE_PLACEHOLDER);
      return;
    }
    const checkpointId = manifestIdOf(key);
    if (checkpointId !== undefined) {
      const cluster = clusterOfKey(key) ?? "";
      const chunks = this.#chunksIn(cluster, checkpointId, record, key);
      await forEachConcurrent(chunks, CHUNKS_AT_ONCE, (chunk) => this.#copyChunkOnce(cluster, chunk));
      this.#copied.checkpoints++;
    }
    await this.#writeRecord(key, record);
  }

  /** Copies a chunk, or waits for the copy that another checkpoint has started. */
  async #copyChunkOnce(cluster: string, chunk: ChunkDescription): Promise<void> {
    const targetKey = chunkKeyOf(this.#to, cluster, chunk);
    const copying = this.#startedChunkCopies.get(targetKey) ?? this.#copyChunk(cluster, chunk);
    this.#startedChunkCopies.set(targetKey, copying);
    await copying;
  }

  async #writeRecord(key: string, bytes: Uint8Array): Promise<void> {
    await writeAndVerify(this.#to, key, bytes);
    this.#copied.bytes += bytes.length;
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
    const { verifiedBytes, finding } = await copyChunk(this.#from, this.#to, cluster, chunk);
    this.#copied.bytes += verifiedBytes;
    if (finding !== undefined) this.#copied.findings.push(finding);
  }
}
