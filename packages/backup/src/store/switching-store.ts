/**
 * Forwards each request to the object store that an agent currently uses. All backup components share this one handle,
 * so `patina fleet move-store` can switch them to another store without restarting the agent.
 */
import { AppError } from "@patina/base";
import {
  type CheckpointStore,
  chunkKeyOf,
  clusterOfKey,
  manifestIdOf,
  manifestKey,
  type ObjectStore,
  parseManifest,
} from "@patina/checkpoint";

export class SwitchingStore implements CheckpointStore {
  #currentStore: CheckpointStore;
  /** True from a move until the next checkpoint. An agent's deltas do not overlap, so only one can straddle a move. */
  #hasJustMoved = false;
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
    this.#hasJustMoved ||= next.url !== this.url;
    this.#currentStore = next;
  }

  async waitForPendingWrites(): Promise<void> {
    await Promise.allSettled(this.#writes);
  }

  async putIfAbsent(key: string, bytes: Uint8Array): Promise<"created" | "exists"> {
    const id = this.#hasJustMoved ? manifestIdOf(key) : undefined;
    const write =
      id === undefined ? this.#currentStore.putIfAbsent(key, bytes) : this.#publishIfComplete(key, id, bytes);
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
   * Publishes a checkpoint that may have begun in the former store, unless the current store lacks a part of it. A move
   * copies only finished checkpoints, and misses the newest if the agent was not paused. Later deltas would build on the
   * incomplete checkpoint, and could not be restored either.
   */
  async #publishIfComplete(key: string, id: string, bytes: Uint8Array): Promise<"created" | "exists"> {
    const store = this.#currentStore;
    const { cluster, parent, content } = parseManifest(clusterOfKey(key) ?? "", id, bytes);
    const chunkKeys = content.chunks.map((chunk) => chunkKeyOf(store, cluster, chunk));
    for (const part of parent === null ? chunkKeys : [manifestKey(cluster, parent), ...chunkKeys]) {
      if ((await store.head(part)) !== undefined) continue;
      throw new AppError("object-store-moved", `the agent switched to ${store.url} while it took a checkpoint`, {
        hint: "The next checkpoint has the same changes.",
        details: { object: part },
      });
    }
    if (store === this.#currentStore) this.#hasJustMoved = false;
    return store.putIfAbsent(key, bytes);
  }
}
