/**
 * Copies the checkpoints of all clusters into another store, which may have another key. Each object is checked before it is written,
 * and read back. A manifest follows its data, so one that has arrived is complete, and a later pass skips it.
 *
 * Damage is copied as damage: without it, the new store would restore an older state and call that the newest.
 */
import { forEachConcurrent } from "../for-each-concurrent.js";
import { damaged, damageError, type Finding, findingOf } from "../manifest/damage.js";
import { CONTENT_NAMED, clusterOfKey, manifestIdOf } from "../manifest/keys.js";
import { type ChunkDescription, chunkKeyOf, parseManifest } from "../manifest/manifest.js";
import type { ObjectStore } from "../object-store.js";
import { readChunk } from "../taking/chunk-object.js";
import { decodeChunk, packInCallingThread } from "../taking/chunking.js";

/** Together they hold at most 16 chunks in memory. Most checkpoints are one small chunk, for which latency counts. */
const RECORDS_AT_ONCE = 8;
const CHUNKS_AT_ONCE = 2;

/** These are about work in the former store, or name its objects. */
const LEFT_BEHIND = /^v1\/[^/]+\/(claims\/|pins\/|trash\/|damaged\/|check\.json$)/;
/** A notice or a proof counts if the key opens it, so the new key must not seal one that may be forged. */
const COUNTS_BY_NAME = /^v1\/[^/]+\/(revoked|v)\//;
/** Takes the place of a record that the former key does not open. */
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
  /** Those of this pass by their key in the new store, since checkpoints share them. */
  readonly #chunks = new Map<string, Promise<void>>();
  readonly #copied = { checkpoints: 0, bytes: 0, findings: [] as Finding[] };

  constructor(from: ObjectStore, to: ObjectStore) {
    this.#from = from;
    this.#to = to;
  }

  /** Of all passes. */
  get copied(): Copied {
    return this.#copied;
  }

  /** Copies what the new store lacks now. */
  async pass(onProgress: (done: number, total: number) => void = () => undefined): Promise<void> {
    this.#chunks.clear(); // An agent may have written a missing one again.
    const present = new Set((await this.#to.list("v1/")).map(({ key }) => key));
    const wanted = (await this.#from.list("v1/"))
      .map(({ key }) => key)
      .filter((key) => !present.has(key) && !CONTENT_NAMED.test(key) && !LEFT_BEHIND.test(key));
    let done = 0;
    // Other records name checkpoints.
    for (const areManifests of [true, false]) {
      const keys = wanted.filter((key) => (manifestIdOf(key) !== undefined) === areManifests);
      await forEachConcurrent(keys, RECORDS_AT_ONCE, async (key) => {
        await this.#copyRecord(key);
        onProgress(++done, wanted.length);
      });
    }
  }

  async #copyRecord(key: string): Promise<void> {
    const bytes = await this.#from.get(key).catch((thrown: unknown) => {
      this.#copied.findings.push(findingOf(thrown, key));
      return UNREADABLE;
    });
    if (bytes === undefined) return; // It was pruned meanwhile.
    if (bytes === UNREADABLE && COUNTS_BY_NAME.test(key)) return;
    const [id, cluster = ""] = [manifestIdOf(key), clusterOfKey(key)];
    if (id !== undefined && bytes !== UNREADABLE) {
      await forEachConcurrent(this.#chunksIn(cluster, id, bytes, key), CHUNKS_AT_ONCE, async (chunk) => {
        const name = chunkKeyOf(this.#to, cluster, chunk);
        if (!this.#chunks.has(name)) this.#chunks.set(name, this.#copyChunk(cluster, chunk));
        await this.#chunks.get(name);
      });
      this.#copied.checkpoints++;
    }
    await this.#write(key, bytes);
  }

  #chunksIn(cluster: string, id: string, bytes: Uint8Array, key: string): readonly ChunkDescription[] {
    try {
      return parseManifest(cluster, id, bytes).content.chunks;
    } catch (thrown) {
      this.#copied.findings.push(findingOf(thrown, key));
      return [];
    }
  }

  async #copyChunk(cluster: string, chunk: ChunkDescription): Promise<void> {
    const [source, name] = [chunkKeyOf(this.#from, cluster, chunk), chunkKeyOf(this.#to, cluster, chunk)];
    if ((await intactAt(this.#to, name, chunk)) !== undefined) return; // An interrupted run has written it.
    const stored = await intactAt(this.#from, source, chunk);
    if (stored !== undefined) return this.#write(name, stored);
    const { plain, finding } = await readChunk(this.#from, cluster, chunk);
    if (plain === undefined) return void (finding && this.#copied.findings.push(finding));
    // Another object had the content. Readers accept another compression only under another name than the manifest's.
    const packed = (await packInCallingThread(plain)).stored;
    const isSame = (await decodeChunk(name, chunk, packed)) instanceof Uint8Array;
    const spare = chunkKeyOf(this.#to, cluster, { ...chunk, copy: (chunk.copy ?? 0) + 1 });
    if (isSame) await this.#write(name, packed);
    else await this.#to.putIfAbsent(spare, packed);
  }

  async #write(key: string, bytes: Uint8Array): Promise<void> {
    await this.#to.putIfAbsent(key, bytes);
    const back = await this.#to.get(key);
    if (back === undefined || Buffer.compare(back, bytes) !== 0)
      throw damageError(damaged(`${key} in ${this.#to.url}`, "the bytes that were copied", "others"));
    this.#copied.bytes += bytes.length;
  }
}

/** The object's stored bytes, if they are the chunk. Throws only errors other than damage. */
async function intactAt(objects: ObjectStore, key: string, chunk: ChunkDescription): Promise<Uint8Array | undefined> {
  const stored = await objects.get(key).catch((thrown: unknown) => void findingOf(thrown, key));
  return stored !== undefined && (await decodeChunk(key, chunk, stored)) instanceof Uint8Array ? stored : undefined;
}
