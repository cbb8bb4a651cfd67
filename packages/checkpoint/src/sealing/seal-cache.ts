/**
 * Loads and caches the secret key that signs or encrypts the backups in an object store. A host gets it in two steps:
 *
 * 1. It reads the operator's key file (a `KeyRing`, or `ring`).
 * 2. With that, it decrypts one of the key records, which are small objects in the store that each hold the key.
 *
 * Callers get the key as a `Seal`, the pair of functions that protect and open objects.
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
  #lastGoodKeyFile: KeyRing | undefined;
  /** Whether the key was written back to the store since `maintainRecords` last ran, which reports that as a repair. */
  #hasUnreportedRepair = false;

  constructor(store: ObjectStore, sealing: SealingOptions) {
    this.#store = store;
    this.#options = sealing;
    this.#lastGoodKeyFile = sealing.ring;
  }

  /**
   * The key file's content, which is available after the first read or write. Once the store has been opened, it can be
   * replaced only by another key file for the same store.
   */
  get ring(): KeyRing {
    return must(this.#lastGoodKeyFile, "a key file that was read");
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
    // If someone has emptied the bucket, the records are gone, and no new process could read what this one writes.
    if (await this.#isRecordUnchanged(cached)) return cached.seal;
    return this.#findOtherRecordOrWriteOne(cached);
  }

  /** Handles the loss of the record from which the cached key was read. */
  async #findOtherRecordOrWriteOne(cached: CachedKey): Promise<Seal> {
    this.#options.onKeyChanged?.();
    const ring = await this.#rereadKeyFile();
    // `found` is the key from a record that opens with the key file, and `failed` lists the records that do not open.
    const { found, failed } = await searchStoreKey(this.#store, ring);
    if (found !== undefined) return this.#cacheAndMakeSeal(found);
    // A rotation changes the key file and the records, but never the store's key. An agent whose key file has missed
    // the rotation can therefore keep its seal.
    if (needsOtherKeyFile(failed)) return cached.seal;
    // All records are gone or damaged.
    return this.#cacheAndMakeSeal(await this.#writeKeyBack(cached, ring, failed));
  }

  /**
   * Reloads the key if its record has changed. Call it when an object fails authentication, since the store may have a
   * new key. Unlike `forWriting`, this never writes to the store.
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
    await this.forReading(); // Fills the cache, unless the store is empty.
    const cached = this.#cachedKey;
    if (cached === undefined) return undefined;
    // First make sure that one record opens with the key file, as it must for a new process.
    const ring = await this.#rereadKeyFile();
    const { found, failed } = await searchStoreKey(this.#store, ring);
    if (found === undefined && needsOtherKeyFile(failed)) throw noUsableRecordError(this.#store, failed, ring);
    const storeKey = found ?? (await this.#writeKeyBack(cached, ring, failed));
    this.#cacheAndMakeSeal(storeKey);
    // Then bring the other records up to date.
    const kept = await keepKeyCopies(this.#store, ring, this.#options.entropy, storeKey.key);
    const isRepair = kept.isRepair || this.#hasUnreportedRepair;
    this.#hasUnreportedRepair = false;
    return { ...kept, isRepair };
  }

  /** Whether the record from which the cached key was read is still in the store, unchanged. */
  async #isRecordUnchanged({ object: recordPath, bytes }: CachedKey): Promise<boolean> {
    const stored = await this.#store.get(recordPath);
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
    const backupObjects = await this.#store.list("v1/");
    const samples = await samplesOf(this.#store, backupObjects);
    const opened = await Promise.all(samples.map(async ({ key: path, stored }) => seal.open(path, stored)));
    const holdsForeignData = samples.length > 0 && opened.every((bytes) => bytes === undefined);
    if (holdsForeignData)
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
      if (this.#lastGoodKeyFile === undefined) throw thrown;
      return undefined;
    });
    if (ringInFile === undefined) return this.ring;
    const hasOpenedStore = this.#cachedKey !== undefined;
    if (!hasOpenedStore || areForSameStore(ringInFile, this.ring)) this.#lastGoodKeyFile = ringInFile;
    return this.ring;
  }

  #cacheAndMakeSeal(found: StoreKey): Seal {
    const { entropy } = this.#options;
    const seal = this.ring.mode === "signed" ? signature(found.key) : encryption(found.key, entropy);
    this.#cachedKey = { ...found, seal };
    return seal;
  }
}

/** A rotation changes neither a key file's mode nor its secret string for naming objects, so they identify a store. */
function areForSameStore({ mode, names: namingSecret }: KeyRing, other: KeyRing): boolean {
  return namingSecret === other.names && mode === other.mode;
}

/** Whether a record was encrypted with a key that this key file lacks, as after a missed rotation. */
function needsOtherKeyFile(failed: KeySearch["failed"]): boolean {
  return failed.some(({ reading }) => reading.kind === "unknown-key");
}
