/**
 * Loads and caches the key of a signed or encrypted object store. The store keeps its key in small records, which are
 * encrypted with the operator's key file (the ring). A seal is the pair of functions that protect and open objects with
 * the store's key.
 *
 * The store may be emptied or replaced while an agent runs, and objects that were sealed with a key which the store no
 * longer has would be unreadable. Each write therefore first checks that the key's record still exists, and restores it
 * if necessary.
 */
import { must } from "@patina/base";
import type { ObjectStore } from "../object-store.js";
import type { Entropy, KeyRing } from "./key-ring.js";
import { encryption, type Seal, signature } from "./seals.js";
import {
  findStoreKey,
  keepKeyCopies,
  type KeptKey,
  type KeySearch,
  makeStoreKey,
  recordStoreKey,
  samplesOf,
  searchStoreKey,
  type StoreKey,
  noUsableRecordError,
  unsealedStore,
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
  readonly #sealing: SealingOptions;
  #cached: CachedKey | undefined;
  #lastRing: KeyRing | undefined;
  /** Whether the key was written back to the store since `maintainRecords` last ran, which reports that as a repair. */
  #hasRecordedAgain = false;

  constructor(store: ObjectStore, sealing: SealingOptions) {
    this.#store = store;
    this.#sealing = sealing;
    this.#lastRing = sealing.ring;
  }

  /**
   * The key file's content, which is available after the first read or write. Once it has opened the store, its `mode`
   * and `names` are fixed.
   */
  get ring(): KeyRing {
    return must(this.#lastRing, "a key file that was read");
  }

  /** Returns undefined while the store is empty. It never creates a key, so readers need no write permission. */
  async forReading(): Promise<Seal | undefined> {
    if (this.#cached !== undefined) return this.#cached.seal;
    const found = await findStoreKey(this.#store, await this.#ring());
    return found && this.#cache(found);
  }

  /**
   * Returns the seal. It creates the key of a new store, and writes the cached key back to a store that was emptied.
   */
  async forWriting(): Promise<Seal> {
    const cached = this.#cached;
    if (cached !== undefined && (await this.#isRecorded(cached))) return cached.seal;
    if (cached === undefined)
      return this.#cache(await makeStoreKey(this.#store, await this.#ring(), this.#sealing.entropy));
    // The cached key's record is missing or has changed. Look for another record, and otherwise write the key back.
    this.#sealing.onKeyChanged?.();
    const ring = await this.#ring();
    const { found, failed } = await searchStoreKey(this.#store, ring);
    // An agent whose key file missed a rotation keeps its seal, since a rotation does not change the store's key.
    if (found === undefined && hasOtherKeys(failed)) return cached.seal;
    return this.#cache(found ?? (await this.#recordAgain(cached, ring, failed)));
  }

  /**
   * Reloads the key if its record has changed. Call it when an object fails authentication, since the store may have a
   * new key.
   */
  async reload(): Promise<Seal | undefined> {
    const cached = this.#cached;
    if (cached === undefined || (await this.#isRecorded(cached))) return cached?.seal;
    return this.#cache((await searchStoreKey(this.#store, await this.#ring())).found ?? cached);
  }

  /**
   * Replaces damaged, missing and old key records. Throws if a new process could not open the store, and returns
   * undefined if the store is empty.
   */
  async maintainRecords(): Promise<KeptKey | undefined> {
    await this.forReading();
    const cached = this.#cached;
    if (cached === undefined) return undefined;
    const ring = await this.#ring();
    const { found, failed } = await searchStoreKey(this.#store, ring);
    if (found === undefined && hasOtherKeys(failed)) throw noUsableRecordError(this.#store, failed, ring);
    const storeKey = found ?? (await this.#recordAgain(cached, ring, failed));
    this.#cache(storeKey);
    const kept = await keepKeyCopies(this.#store, ring, this.#sealing.entropy, storeKey.key);
    const isRepair = kept.isRepair || this.#hasRecordedAgain;
    this.#hasRecordedAgain = false;
    return { ...kept, isRepair };
  }

  /** Whether the record from which the cached key was read is still in the store, unchanged. */
  async #isRecorded({ object, bytes }: CachedKey): Promise<boolean> {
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
  async #recordAgain({ seal, key }: CachedKey, ring: KeyRing, failed: KeySearch["failed"]): Promise<StoreKey> {
    const samples = await samplesOf(this.#store, await this.#store.list("v1/"));
    const opened = await Promise.all(samples.map(async (it) => seal.open(it.key, it.stored)));
    if (samples.length > 0 && opened.every((bytes) => bytes === undefined))
      throw failed.length > 0 ? noUsableRecordError(this.#store, failed, ring) : unsealedStore(this.#store);
    const recorded = await recordStoreKey(this.#store, ring, this.#sealing.entropy, key, failed);
    this.#hasRecordedAgain = true;
    return recorded;
  }

  /**
   * Rereads the key file. If the file is gone, or now belongs to another store, the remembered content is used instead.
   * Until the store has been opened, any file is accepted, because an operator may have just replaced a wrong one.
   */
  async #ring(): Promise<KeyRing> {
    const ringInFile = await this.#sealing.rereadRing?.().catch((thrown: unknown) => {
      if (this.#lastRing === undefined) throw thrown;
      return undefined;
    });
    if (ringInFile === undefined) return this.ring;
    if (this.#cached === undefined) this.#lastRing = ringInFile;
    // A rotation changes neither the secret `names` nor the mode, so these identify the store.
    const isForSameStore = ringInFile.names === this.ring.names && ringInFile.mode === this.ring.mode;
    return isForSameStore ? ringInFile : this.ring;
  }

  #cache(found: StoreKey): Seal {
    const { entropy } = this.#sealing;
    const seal = this.ring.mode === "signed" ? signature(found.key) : encryption(found.key, entropy);
    this.#cached = { ...found, seal };
    return seal;
  }
}

/** Whether the store has records for a key that the key file lacks, as after a rotation. */
function hasOtherKeys(failed: KeySearch["failed"]): boolean {
  return failed.some(({ reading }) => reading.kind === "other");
}
