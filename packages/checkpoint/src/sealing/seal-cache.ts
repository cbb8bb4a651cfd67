/**
 * Loads and caches the store's key, the secret that signs or encrypts the backups in an object store:
 *
 * 1. Read the operator's key file (the `ring`) from this host.
 * 2. With it, decrypt one of the store's "records". These small objects each hold an encrypted copy of the store's key.
 * 3. Give callers the key as a `Seal`, the pair of functions that protect and open objects.
 *
 * If the store loses its records, for example because someone empties the bucket, the key survives only in the memory
 * of running processes. This class then writes the cached key back.
 */
import { must } from "@patina/base";
import type { ObjectStore } from "../object-store.ts";
import { ensureRecentKeyCopies, type KeptKey } from "./key-copies.ts";
import { noUsableRecordError, unsealedStoreError } from "./key-errors.ts";
import type { Entropy, KeyRing } from "./key-ring.ts";
import { createEncryptingSeal, type Seal, createSigningSeal } from "./seals.ts";
import {
  loadStoreKey,
  type KeySearch,
  loadOrCreateStoreKey,
  recordStoreKey,
  samplesOf,
  tryKeyRecords,
  type StoreKey,
} from "./store-key.ts";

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
  /** Whether `#writeKeyBack` has made a repair that `maintainRecords` has yet to report. */
  #hasUnreportedRepair = false;

  constructor(store: ObjectStore, sealing: SealingOptions) {
    this.#store = store;
    this.#options = sealing;
    this.#lastGoodKeyFile = sealing.ring;
  }

  /** The key file's content, which is available after the first read or write. */
  get ring(): KeyRing {
    return must(this.#lastGoodKeyFile, "a key file that was read");
  }

  /** Returns the seal, or undefined for an empty store. It never creates a key, so readers need no write permission. */
  async forReading(): Promise<Seal | undefined> {
    if (this.#cachedKey !== undefined) return this.#cachedKey.seal;
    const found = await loadStoreKey(this.#store, await this.#rereadKeyFile());
    return found && this.#cacheAndMakeSeal(found);
  }

  /**
   * Returns the seal. It creates the key of a new store, and writes the cached key back to a store that was emptied.
   */
  async forWriting(): Promise<Seal> {
    const cached = this.#cachedKey;
    if (cached === undefined) {
      const storeKey = await loadOrCreateStoreKey(this.#store, await this.#rereadKeyFile(), this.#options.entropy);
      return this.#cacheAndMakeSeal(storeKey);
    }
    // Check that the key's record still exists. If someone has emptied the bucket, the key is only in memory, and a new
    // process could not read the objects that this process writes.
    if (await this.#isRecordUnchanged(cached)) return cached.seal;
    return this.#findOtherRecordOrWriteOne(cached);
  }

  /** Returns the seal for writing, after the cached key's record has vanished or changed. */
  async #findOtherRecordOrWriteOne(cached: CachedKey): Promise<Seal> {
    this.#options.onKeyChanged?.();
    const ring = await this.#rereadKeyFile();
    // `found` is the key from a record that opens with the key file, and `failed` lists the records that do not open.
    const { found, failed } = await tryKeyRecords(this.#store, ring);
    if (found !== undefined) return this.#cacheAndMakeSeal(found);
    // The records need a newer key file, so this agent has missed a rotation. A rotation only re-encrypts the records,
    // and never changes the store's key, so the cached seal is still right.
    if (needsOtherKeyFile(failed)) return cached.seal;
    // All records are gone or damaged.
    return this.#cacheAndMakeSeal(await this.#writeKeyBack(cached, ring, failed));
  }

  /**
   * Returns the seal, after reloading the key if its record has changed. Call it when an object fails authentication,
   * since the store may have a new key. It never writes to the store.
   */
  async reload(): Promise<Seal | undefined> {
    const cached = this.#cachedKey;
    if (cached === undefined) return undefined;
    if (await this.#isRecordUnchanged(cached)) return cached.seal;
    const { found } = await tryKeyRecords(this.#store, await this.#rereadKeyFile());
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
    // First make sure that at least one record opens with the key file, because a new process has no cached key.
    const ring = await this.#rereadKeyFile();
    const { found, failed } = await tryKeyRecords(this.#store, ring);
    if (found === undefined && needsOtherKeyFile(failed)) throw noUsableRecordError(this.#store, failed, ring);
    const storeKey = found ?? (await this.#writeKeyBack(cached, ring, failed));
    this.#cacheAndMakeSeal(storeKey);
    // Then bring the other records up to date.
    const kept = await ensureRecentKeyCopies(this.#store, ring, this.#options.entropy, storeKey.key);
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
   * Writes the cached key back to a store that has lost its records. Throws if the store holds another fleet's data.
   */
  async #writeKeyBack({ seal, key }: CachedKey, ring: KeyRing, failed: KeySearch["failed"]): Promise<StoreKey> {
    // Even an emptied store may have objects again, because this fleet's agents keep uploading with their cached keys.
    // Those objects open with our key. If no sample opens, another fleet's unencrypted store may have replaced ours,
    // and writing a record would lock that fleet out.
    const backupObjects = await this.#store.list("v1/");
    const samples = await samplesOf(this.#store, backupObjects);
    const opened = await Promise.all(samples.map(async ({ key: path, stored }) => seal.openIfAuthentic(path, stored)));
    const holdsForeignData = samples.length > 0 && opened.every((bytes) => bytes === undefined);
    if (holdsForeignData)
      throw failed.length > 0 ? noUsableRecordError(this.#store, failed, ring) : unsealedStoreError(this.#store);
    const recorded = await recordStoreKey(this.#store, ring, this.#options.entropy, key, failed);
    this.#hasUnreportedRepair = true;
    return recorded;
  }

  /**
   * Returns the key file's current content, or its last good content if the file is gone or belongs to another store.
   */
  async #rereadKeyFile(): Promise<KeyRing> {
    const ringInFile = await this.#options.rereadRing?.().catch((thrown: unknown) => {
      if (this.#lastGoodKeyFile === undefined) throw thrown;
      return undefined;
    });
    if (ringInFile === undefined) return this.ring;
    // Until the store has been opened, accept any file, because an operator may have just replaced a wrong file.
    const hasOpenedStore = this.#cachedKey !== undefined;
    if (!hasOpenedStore || areForSameStore(ringInFile, this.ring)) this.#lastGoodKeyFile = ringInFile;
    return this.ring;
  }

  #cacheAndMakeSeal(found: StoreKey): Seal {
    const { entropy } = this.#options;
    const seal = this.ring.mode === "signed" ? createSigningSeal(found.key) : createEncryptingSeal(found.key, entropy);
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
