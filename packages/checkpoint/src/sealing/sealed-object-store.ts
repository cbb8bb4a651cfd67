/**
 * Wraps an object store, and seals (signs or encrypts) its objects. Without the key, a person with access to the bucket
 * can neither forge a checkpoint nor read an encrypted one. The rest of the package is unaware of the sealing.
 *
 * A checkpoint is a backup. It consists of _chunks_ of data, which are named by their hashes, and a _manifest_.
 *
 * - In a signed store, metadata records such as manifests carry a signature. Data chunks need none, because a manifest
 *   names their hashes.
 * - In an encrypted store, all objects are encrypted, and a chunk is named by an HMAC of its hash.
 *
 * A parameter called `key` is always an object's path. The secret key is inside the `Seal`, whose `protect` signs or
 * encrypts an object.
 *
 * Sealing cannot stop anyone from deleting objects, or from making an older state appear to be the newest. Bucket
 * versioning and object lock protect against that.
 */
import { createHmac } from "node:crypto";
import { AppError } from "@patina/base";
import { damaged, damageError } from "../manifest/damage.ts";
import { CONTENT_NAMED } from "../manifest/keys.ts";
import type { ListRange, ObjectFacts, ObjectStore, StoredObject } from "../object-store.ts";
import { SealCache, type SealingOptions } from "./seal-cache.ts";
import type { Seal } from "./seals.ts";
import type { KeptKey } from "./key-copies.ts";
import { SEALING } from "./stored-key-records.ts";

export class SealedObjectStore implements ObjectStore {
  readonly url: string;
  readonly #inner: ObjectStore;
  readonly #sealCache: SealCache;

  constructor(inner: ObjectStore, sealing: SealingOptions) {
    this.url = inner.url;
    this.#inner = inner;
    this.#sealCache = new SealCache(inner, sealing);
  }

  async putIfAbsent(key: string, bytes: Uint8Array): Promise<"created" | "exists"> {
    this.#refuseReserved(key);
    const seal = await this.#sealCache.forWriting();
    return this.#inner.putIfAbsent(key, this.#isStoredPlain(key) ? bytes : await seal.protect(key, bytes));
  }

  async get(key: string): Promise<Uint8Array | undefined> {
    this.#refuseReserved(key);
    const seal = await this.#sealCache.forReading();
    // There is no seal while the store is empty, in which case the object cannot exist.
    if (seal === undefined) return undefined;
    const stored = await this.#inner.get(key);
    if (stored === undefined || this.#isStoredPlain(key)) return stored;
    const bytes = await seal.openIfAuthentic(key, stored);
    if (bytes !== undefined) return bytes;
    // Authentication has failed. The store may have a new secret key, so reload the seal and try once more.
    const reloadedSeal = await this.#sealCache.reload();
    const bytesAfterReload = await reloadedSeal?.openIfAuthentic(key, stored);
    if (bytesAfterReload !== undefined) return bytesAfterReload;
    // A chunk is requested only because an authentic manifest lists it, so a bad chunk counts as damage. Nothing
    // vouches for any other object, such as a manifest, so it may be a forgery.
    const isChunk = CONTENT_NAMED.test(key);
    if (isChunk) throw damageError(damaged(key, "data encrypted with this store's key", "other bytes"));
    throw new AppError("checkpoint-forged", `${key} in ${this.url} was not written with this store's key`, {
      hint: "The object was forged, moved or damaged. Find out who can write there, and restore another checkpoint.",
      details: { object: key, store: this.url },
    });
  }

  async head(key: string): Promise<ObjectFacts | undefined> {
    this.#refuseReserved(key);
    const seal = await this.#sealCache.forReading();
    const found = await this.#inner.head(key);
    return seal === undefined || found === undefined
      ? found
      : { ...found, bytes: found.bytes - this.#overheadOf(key, seal) };
  }

  async list(prefix: string, range?: ListRange): Promise<StoredObject[]> {
    const seal = await this.#sealCache.forReading();
    const found = (await this.#inner.list(prefix, range)).filter(({ key }) => !key.startsWith(SEALING));
    if (seal === undefined) return found;
    return found.map((object) => ({ ...object, bytes: object.bytes - this.#overheadOf(object.key, seal) }));
  }

  async delete(key: string): Promise<void> {
    this.#refuseReserved(key);
    await this.#inner.delete(key);
  }

  async now(): Promise<number> {
    return this.#inner.now();
  }

  contentName(sha256: string): string {
    const { mode, names: namingSecret } = this.#sealCache.ring;
    if (mode === "signed") return this.#inner.contentName(sha256);
    return createHmac("sha256", Buffer.from(namingSecret, "hex")).update(sha256).digest("hex");
  }

  /** Repairs the encrypted copies of the secret key, which the store keeps under the reserved prefix `SEALING`. */
  async maintainKeyRecords(): Promise<KeptKey | undefined> {
    return this.#sealCache.maintainRecords();
  }

  /** A signed store leaves chunks unchanged, because the hashes in the signed manifest already authenticate them. */
  #isStoredPlain(key: string): boolean {
    return this.#sealCache.ring.mode === "signed" && CONTENT_NAMED.test(key);
  }

  /** The bytes that sealing added to an object. Reported sizes exclude them, so that they match what `get` returns. */
  #overheadOf(key: string, seal: Seal): number {
    return this.#isStoredPlain(key) ? 0 : seal.overhead;
  }

  #refuseReserved(key: string): void {
    if (!key.startsWith(SEALING)) return;
    throw new AppError("object-store", `${key} is reserved for the sealed store`, {
      hint: `Use a key outside ${SEALING}.`,
    });
  }
}
