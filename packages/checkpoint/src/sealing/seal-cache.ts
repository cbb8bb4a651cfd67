/**
 * Loads and caches the key of a signed or encrypted object store, for `SealedObjectStore`. Three things are involved:
 *
 * - The store's key protects the objects. A seal is the pair of functions that protect and open objects with it.
 * - Key records are small objects in the store, each of which holds the store's key in encrypted form.
 * - The ring is the content of the operator's key file, and decrypts the records. A rotation gives it a new key.
 *
 * The store may be emptied or replaced while an agent runs, and objects that were sealed with a key which the store no
 * longer has would be unreadable. Each write therefore first checks that the key's record still exists. If it does
 * not, the cache looks for another record, and failing that, writes the cached key back.
 */
import { must } from "@patina/base";
import type { ObjectStore } from "../object-store.js";
import { keepKeyCopies, type KeptKey } from "./key-copies.js";
import { noUsableRecordError, unsealedStore } from "./key-errors.js";
import type { Entropy, KeyRing } from "./key-ring.js";
import { encryption, type Seal, signature } from "./seals.js";
import {
  findStoreKey,
  type KeySearch,
  makeStoreKey,
  recordStoreKey,
  samplesOf,
  searchStoreKey,
  type StoreKey,
} from "./store-key.js";

export interface SealingOptions {
  /** The content of the key file, or undefined to read the file on first use. */
  readonly ring: KeyRing | undefined;
  /** Reads the key file again, since a rotation changes it. */
  readonly rereadRing?: () => Promise<KeyRing>;
  readonly entropy: Entropy;
  /** Called when the record from which this process got the key is missing or has changed. */
  readonly onKeyChanged?: (() => void) | undefined;
}

interface CachedKey extends StoreKey {
  readonly seal: Seal;
}

export class SealCache {
  readonly #store: ObjectStore;
  readonly #options: SealingOptions;
  #cachedKey: CachedKey | undefined;
  #rememberedRing: KeyRing | undefined;
  /** Whether the key was written back to the store since `maintainRecords` last ran, which reports that as a repair. */
  #hasUnreportedRepair = false;

  constructor(store: ObjectStore, sealing: SealingOptions) {
    this.#store = store;
    this.#options = sealing;
    this.#rememberedRing = sealing.ring;
  }

  /**
   * The key file's content, which is available after the first read or write. Once it has opened the store, its `mode`
   * (signed or encrypted) and `names` (the secret from which object names are derived) are fixed.
   */
  get ring(): KeyRing {
    return must(this.#rememberedRing, "a key file that was read");
  }

  /** Returns undefined while the store is empty. It never creates a key, so readers need no write permission. */
  async forReading(): Promise<Seal | undefined> {
    if (this.#cachedKey !== undefined) return this.#cachedKey.seal;
    const found = await findStoreKey(this.#store, await this.#rereadKeyFile());
    return found && this.#cacheAndMakeSeal(found);
  }

  /**
   * Returns the seal. It creates the key of a new store, and writes the cached key back to a store that was emptied.
   */
  async forWriting(): Promise<Seal> {
    const cached = this.#cachedKey;
    if (cached === undefined) {
      const storeKey = await makeStoreKey(this.#store, await this.#rereadKeyFile(), this.#options.entropy);
      return this.#cacheAndMakeSeal(storeKey);
    }
    if (await this.#isRecordUnchanged(cached)) return cached.seal;
    return this.#recoverFromLostRecord(cached);
  }

  async #recoverFromLostRecord(cached: CachedKey): Promise<Seal> {
    this.#options.onKeyChanged?.();
    const ring = await this.#rereadKeyFile();
    const { found, failed } = await searchStoreKey(this.#store, ring);
    if (found !== undefined) return this.#cacheAndMakeSeal(found);
    // An agent whose key file missed a rotation keeps its seal, since a rotation does not change the store's key.
    if (needsOtherKeyFile(failed)) return cached.seal;
    return this.#cacheAndMakeSeal(await this.#writeKeyBack(cached, ring, failed));
  }

  /**
   * Reloads the key if its record has changed. Call it when an object fails authentication, since the store may have a
   * new key.
   */
  async reload(): Promise<Seal | undefined> {
    const cached = this.#cachedKey;
    if (cached === undefined) return undefined;
    if (await this.#isRecordUnchanged(cached)) return cached.seal;
    const { found } = await searchStoreKey(this.#store, await this.#rereadKeyFile());
    return this.#cacheAndMakeSeal(found ?? cached);
  }

  /**
   * Replaces damaged, missing and old key records. Throws if a new process could not open the store, and returns
   * undefined if the store is empty.
   */
  async maintainRecords(): Promise<KeptKey | undefined> {
    await this.forReading();
    const cached = this.#cachedKey;
    if (cached === undefined) return undefined;
    const ring = await this.#rereadKeyFile();
    const { found, failed } = await searchStoreKey(this.#store, ring);
    if (found === undefined && needsOtherKeyFile(failed)) throw noUsableRecordError(this.#store, failed, ring);
    const storeKey = found ?? (await this.#writeKeyBack(cached, ring, failed));
    this.#cacheAndMakeSeal(storeKey);
    const kept = await keepKeyCopies(this.#store, ring, this.#options.entropy, storeKey.key);
    const isRepair = kept.isRepair || this.#hasUnreportedRepair;
    this.#hasUnreportedRepair = false;
    return { ...kept, isRepair };
  }

  /** Whether the record from which the cached key was read is still in the store, unchanged. */
  async #isRecordUnchanged({ object, bytes }: CachedKey): Promise<boolean> {
    const stored = await this.#store.get(object);
    return stored !== undefined && Buffer.compare(stored, bytes) === 0;
  }

  /**
   * Writes the cached key back to a store that has lost its key records. The store need not be empty, because uploads
   * may have been in progress, and other agents still use the same key.
   *
   * If none of the sampled objects opens with the key, this throws instead. Another fleet's unencrypted store may have
   * replaced ours, and a key record there would lock that fleet out.
   */
  async #writeKeyBack({ seal, key }: CachedKey, ring: KeyRing, failed: KeySearch["failed"]): Promise<StoreKey> {
    const samples = await samplesOf(this.#store, await this.#store.list("v1/"));
    const opened = await Promise.all(samples.map(async (it) => seal.open(it.key, it.stored)));
    if (samples.length > 0 && opened.every((bytes) => bytes === undefined))
      throw failed.length > 0 ? noUsableRecordError(this.#store, failed, ring) : unsealedStore(this.#store);
    const recorded = await recordStoreKey(this.#store, ring, this.#options.entropy, key, failed);
    this.#hasUnreportedRepair = true;
    return recorded;
  }

  /**
   * Rereads the key file. If the file is gone, or now belongs to another store, the remembered content is used instead.
   * Until the store has been opened, any file is accepted, because an operator may have just replaced a wrong one.
   */
  async #rereadKeyFile(): Promise<KeyRing> {
    const ringInFile = await this.#options.rereadRing?.().catch((thrown: unknown) => {
      if (this.#rememberedRing === undefined) throw thrown;
      return undefined;
    });
    if (ringInFile === undefined) return this.ring;
    const hasOpenedStore = this.#cachedKey !== undefined;
    if (!hasOpenedStore) this.#rememberedRing = ringInFile;
    // A rotation changes neither the secret `names` nor the mode, so these identify the store.
    const isForSameStore = ringInFile.names === this.ring.names && ringInFile.mode === this.ring.mode;
    if (isForSameStore) this.#rememberedRing = ringInFile;
    return this.ring;
  }

  #cacheAndMakeSeal(found: StoreKey): Seal {
    const { entropy } = this.#options;
    const seal = this.ring.mode === "signed" ? signature(found.key) : encryption(found.key, entropy);
    this.#cachedKey = { ...found, seal };
    return seal;
  }
}

/** Whether the store has records for a key that the key file lacks, as after a rotation. */
function needsOtherKeyFile(failed: KeySearch["failed"]): boolean {
  return failed.some(({ reading }) => reading.kind === "unknown-key");
}
