/**
 * The seal that one process holds for a store. The store may be emptied or exchanged while an agent runs, and objects sealed with a key
 * that the store lacks would be useless. So each write first checks that the key's record is still there.
 */
import { AppError, must } from "@patina/base";
import { CONTENT_NAMED } from "../manifest/keys.js";
import type { ObjectStore } from "../object-store.js";
import type { Entropy, KeyRing } from "./key-ring.js";
import { encryption, type Seal, signature } from "./seals.js";
import { findStoreKey, isSealed, makeStoreKey, recordStoreKey, type StoreKey, unsealedStore } from "./store-key.js";

export interface Sealing {
  /** Undefined to read the key file at the first use. */
  readonly ring: KeyRing | undefined;
  /** Reads the key file again, since a rotation changes it. */
  readonly rereadRing?: () => Promise<KeyRing>;
  readonly entropy: Entropy;
}

interface Held extends StoreKey {
  readonly seal: Seal;
}

export class HeldSeal {
  readonly #store: ObjectStore;
  readonly #sealing: Sealing;
  #held: Held | undefined;
  #lastRing: KeyRing | undefined;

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
    const { entropy } = this.#sealing;
    if (held === undefined) return this.#hold(await makeStoreKey(this.#store, await this.#ring(), entropy));
    if (await isSealed(this.#store)) return this.#adopt(held);
    // Uploads that were under way may already have put objects there, and other agents still hold the same key.
    if (!(await this.#opensRecords(held.seal))) throw unsealedStore(this.#store);
    return this.#hold(await recordStoreKey(this.#store, await this.#ring(), entropy, held.key));
  }

  /** Call it after an object did not open: the store may have another key by now. */
  async afresh(): Promise<Seal | undefined> {
    const held = this.#held;
    if (held === undefined || (await this.#isRecorded(held)) || !(await isSealed(this.#store))) return held?.seal;
    return this.#adopt(held);
  }

  async #isRecorded({ object, bytes }: Held): Promise<boolean> {
    const stored = await this.#store.get(object);
    return stored !== undefined && Buffer.compare(stored, bytes) === 0;
  }

  /** An agent whose key file missed a rotation keeps its seal, since a rotation does not change the store's key. */
  async #adopt(held: Held): Promise<Seal> {
    try {
      return this.#hold((await findStoreKey(this.#store, await this.#ring())) ?? held);
    } catch (thrown) {
      if (thrown instanceof AppError && thrown.code === "sealing-key-wrong") return held.seal;
      throw thrown;
    }
  }

  /** False for an unsealed store that has taken this one's place. A key's record would lock its own fleet out. */
  async #opensRecords(seal: Seal): Promise<boolean> {
    const record = (await this.#store.list("v1/")).find(({ key }) => !CONTENT_NAMED.test(key));
    const stored = record && (await this.#store.get(record.key));
    return record === undefined || stored === undefined || (await seal.open(record.key, stored)) !== undefined;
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
