/**
 * The seal that one process holds for a store. The store may be emptied or exchanged while an agent runs, and objects sealed with a key
 * that the store lacks would be useless. So each write first checks that the key's record is still there.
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
  unopened,
  unsealedStore,
} from "./store-key.js";

export interface Sealing {
  /** Undefined to read the key file at the first use. */
  readonly ring: KeyRing | undefined;
  /** Reads the key file again, since a rotation changes it. */
  readonly rereadRing?: () => Promise<KeyRing>;
  readonly entropy: Entropy;
  /** The record that this process has opened is gone or changed. */
  readonly onKeyChanged?: (() => void) | undefined;
}

interface Held extends StoreKey {
  readonly seal: Seal;
}

export class HeldSeal {
  readonly #store: ObjectStore;
  readonly #sealing: Sealing;
  #held: Held | undefined;
  #lastRing: KeyRing | undefined;
  #hasRecordedAgain = false;

  constructor(store: ObjectStore, sealing: Sealing) {
    this.#store = store;
    this.#sealing = sealing;
    this.#lastRing = sealing.ring;
  }

  /** Known after the first read or write. Its mode and names no longer change once it has opened the store. */
  get ring(): KeyRing {
    return must(this.#lastRing, "a key file that was read");
  }

  /** Undefined while the store is empty. Reading creates no key, so that readers need no right to write. */
  async forReading(): Promise<Seal | undefined> {
    if (this.#held !== undefined) return this.#held.seal;
    const found = await findStoreKey(this.#store, await this.#ring());
    return found && this.#hold(found);
  }

  /** Creates the store's key, or gives an emptied store its key back. */
  async forWriting(): Promise<Seal> {
    const held = this.#held;
    if (held !== undefined && (await this.#isRecorded(held))) return held.seal;
    if (held === undefined)
      return this.#hold(await makeStoreKey(this.#store, await this.#ring(), this.#sealing.entropy));
    this.#sealing.onKeyChanged?.();
    const ring = await this.#ring();
    const { found, failed } = await searchStoreKey(this.#store, ring);
    // An agent whose key file missed a rotation keeps its seal, since a rotation does not change the store's key.
    if (found === undefined && hasOtherKeys(failed)) return held.seal;
    return this.#hold(found ?? (await this.#recordAgain(held, ring, failed)));
  }

  /** Call it after an object did not open: the store may have another key by now. */
  async afresh(): Promise<Seal | undefined> {
    const held = this.#held;
    if (held === undefined || (await this.#isRecorded(held))) return held?.seal;
    return this.#hold((await searchStoreKey(this.#store, await this.#ring())).found ?? held);
  }

  /** Replaces damaged, missing and old records. Throws if a new process could not open the store. Undefined while that is empty. */
  async keep(): Promise<KeptKey | undefined> {
    await this.forReading();
    const held = this.#held;
    if (held === undefined) return undefined;
    const ring = await this.#ring();
    const { found, failed } = await searchStoreKey(this.#store, ring);
    if (found === undefined && hasOtherKeys(failed)) throw unopened(this.#store, failed, ring);
    const present = found ?? (await this.#recordAgain(held, ring, failed));
    this.#hold(present);
    const kept = await keepKeyCopies(this.#store, ring, this.#sealing.entropy, present.key);
    const isRepair = kept.isRepair || this.#hasRecordedAgain;
    this.#hasRecordedAgain = false;
    return { ...kept, isRepair };
  }

  async #isRecorded({ object, bytes }: Held): Promise<boolean> {
    const stored = await this.#store.get(object);
    return stored !== undefined && Buffer.compare(stored, bytes) === 0;
  }

  /**
   * The store need not be empty: uploads may have been under way, and other agents still hold the same key. But an unsealed store may
   * have taken this one's place, and a key's record would lock its own fleet out.
   */
  async #recordAgain({ seal, key }: Held, ring: KeyRing, failed: KeySearch["failed"]): Promise<StoreKey> {
    const samples = await samplesOf(this.#store, await this.#store.list("v1/"));
    const opened = await Promise.all(samples.map(async (it) => seal.open(it.key, it.stored)));
    if (samples.length > 0 && opened.every((bytes) => bytes === undefined))
      throw failed.length > 0 ? unopened(this.#store, failed, ring) : unsealedStore(this.#store);
    const recorded = await recordStoreKey(this.#store, ring, this.#sealing.entropy, key, failed);
    this.#hasRecordedAgain = true;
    return recorded;
  }

  /**
   * The last ring serves if the file is gone, or is now that of another store. Until a ring has opened the store, any file replaces it: an
   * operator may have corrected a wrong one.
   */
  async #ring(): Promise<KeyRing> {
    const present = await this.#sealing.rereadRing?.().catch((thrown: unknown) => {
      if (this.#lastRing === undefined) throw thrown;
      return undefined;
    });
    if (present === undefined) return this.ring;
    if (this.#held === undefined) this.#lastRing = present;
    return present.names === this.ring.names && present.mode === this.ring.mode ? present : this.ring;
  }

  #hold(found: StoreKey): Seal {
    const { entropy } = this.#sealing;
    const seal = this.ring.mode === "signed" ? signature(found.key) : encryption(found.key, entropy);
    this.#held = { ...found, seal };
    return seal;
  }
}

function hasOtherKeys(failed: KeySearch["failed"]): boolean {
  return failed.some(({ reading }) => reading.kind === "other");
}
