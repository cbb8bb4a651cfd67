/**
 * Forwards each request to the object store that an agent currently uses. All backup components share this one handle,
 * so `patina fleet move-store` can switch them to another store without restarting the agent.
 */
import { AppError } from "@patina/base";
import { type CheckpointStore, CONTENT_NAMED, manifestIdOf, type ObjectStore } from "@patina/checkpoint";

export class SwitchingStore implements CheckpointStore {
  #currentStore: CheckpointStore;
  /** The URL of the store that received the last data chunk. */
  #uploadedTo: string | undefined;
  readonly #writes = new Set<Promise<unknown>>();
  readonly #onMissing: () => void;

  /**
   * `onMissing` is called when an expected checkpoint does not exist. This agent may then have missed a move, and be
   * looking in the old store for a checkpoint that another member wrote to the new store.
   */
  constructor(first: CheckpointStore, onMissing: () => void) {
    this.#currentStore = first;
    this.#onMissing = onMissing;
  }

  get url(): string {
    return this.#currentStore.url;
  }

  get createOnly(): CheckpointStore["createOnly"] {
    return this.#currentStore.createOnly;
  }

  switchTo(next: CheckpointStore): void {
    this.#currentStore = next;
  }

  async waitForPendingWrites(): Promise<void> {
    await Promise.allSettled(this.#writes);
  }

  async putIfAbsent(key: string, bytes: Uint8Array): Promise<"created" | "exists"> {
    // `CONTENT_NAMED` matches the keys of data chunks, which a checkpoint uploads before its manifest.
    if (CONTENT_NAMED.test(key)) this.#uploadedTo = this.url;
    else if (manifestIdOf(key) !== undefined) this.#refuseSplitCheckpoint();
    const write = this.#currentStore.putIfAbsent(key, bytes);
    this.#writes.add(write);
    return write.finally(() => this.#writes.delete(write));
  }

  async get(key: string): ReturnType<ObjectStore["get"]> {
    return this.#currentStore.get(key);
  }

  async head(key: string): ReturnType<ObjectStore["head"]> {
    const found = await this.#currentStore.head(key);
    if (found === undefined && manifestIdOf(key) !== undefined) this.#onMissing();
    return found;
  }

  async list(...request: Parameters<ObjectStore["list"]>): ReturnType<ObjectStore["list"]> {
    return this.#currentStore.list(...request);
  }

  async delete(key: string): Promise<void> {
    return this.#currentStore.delete(key);
  }

  async now(): Promise<number> {
    return this.#currentStore.now();
  }

  contentName(sha256: string): string {
    return this.#currentStore.contentName(sha256);
  }

  async maintainKeyRecords(): ReturnType<CheckpointStore["maintainKeyRecords"]> {
    return this.#currentStore.maintainKeyRecords();
  }

  /**
   * Throws if the store was switched between a checkpoint's last chunk and its manifest. The manifest would then be in
   * the new store, but its chunks only in the old store, because a move copies only finished checkpoints.
   */
  #refuseSplitCheckpoint(): void {
    const uploadedTo = this.#uploadedTo ?? this.url;
    this.#uploadedTo = undefined;
    if (uploadedTo === this.url) return;
    throw new AppError("object-store-moved", `the agent left ${uploadedTo} while it took a checkpoint there`, {
      hint: "The next checkpoint has the same changes.",
    });
  }
}
