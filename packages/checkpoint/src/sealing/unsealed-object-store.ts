/**
 * Wraps an object store that is used without a key file. Before the first access, it checks that the store is not
 * sealed (signed or encrypted). If it is, operations fail with an error that asks for the key, instead of returning
 * bytes that would look like damage.
 */
import { AppError } from "@patina/base";
import type { ListRange, ObjectFacts, ObjectStore, StoredObject } from "../object-store.ts";
import { isSealed } from "./stored-key-records.ts";

export class UnsealedObjectStore implements ObjectStore {
  readonly url: string;
  readonly #inner: ObjectStore;
  #isChecked = false;

  constructor(inner: ObjectStore) {
    this.url = inner.url;
    this.#inner = inner;
  }

  async putIfAbsent(key: string, bytes: Uint8Array): Promise<"created" | "exists"> {
    return (await this.#checked()).putIfAbsent(key, bytes);
  }

  async get(key: string): Promise<Uint8Array | undefined> {
    return (await this.#checked()).get(key);
  }

  async head(key: string): Promise<ObjectFacts | undefined> {
    return (await this.#checked()).head(key);
  }

  async list(prefix: string, range?: ListRange): Promise<StoredObject[]> {
    return (await this.#checked()).list(prefix, range);
  }

  async delete(key: string): Promise<void> {
    await (await this.#checked()).delete(key);
  }

  async now(): Promise<number> {
    return this.#inner.now();
  }

  contentName(sha256: string): string {
    return this.#inner.contentName(sha256);
  }

  /**
   * Agents call this regularly to maintain the stored copies of a store's encryption key. This store has no such key,
   * so the method only checks that it has not been given one in the meantime.
   */
  async maintainKeyRecords(): Promise<undefined> {
    await this.#check();
    return undefined;
  }

  async #checked(): Promise<ObjectStore> {
    if (!this.#isChecked) await this.#check();
    return this.#inner;
  }

  async #check(): Promise<void> {
    if (await isSealed(this.#inner)) {
      this.#isChecked = false;
      throw new AppError("sealing-key-missing", `${this.url} is signed or encrypted, and no key is configured`, {
        hint: "Set key_file under [checkpoint], or PATINA_CHECKPOINT_KEY_FILE for a command.",
        details: { store: this.url },
      });
    }
    this.#isChecked = true;
  }
}
