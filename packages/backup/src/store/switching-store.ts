/** One handle on whichever store an agent uses at present, so that a move needs no restart. */
import { AppError } from "@patina/base";
import { type CheckpointStore, CONTENT_NAMED, manifestIdOf, type ObjectStore } from "@patina/checkpoint";

export class SwitchingStore implements CheckpointStore {
  #present: CheckpointStore;
  /** The store that got the last data. */
  #uploadedTo: string | undefined;
  readonly #writes = new Set<Promise<unknown>>();
  readonly #onMissing: () => void;

  /** `onMissing`: a checkpoint that somebody expects is not there, which is how a move looks to an agent that was cut off. */
  constructor(first: CheckpointStore, onMissing: () => void) {
    this.#present = first;
    this.#onMissing = onMissing;
  }

  get url(): string {
    return this.#present.url;
  }

  get createOnly(): CheckpointStore["createOnly"] {
    return this.#present.createOnly;
  }

  switchTo(next: CheckpointStore): void {
    this.#present = next;
  }

  /** Resolves when the writes that have begun have ended. */
  async settle(): Promise<void> {
    await Promise.allSettled(this.#writes);
  }

  async putIfAbsent(key: string, bytes: Uint8Array): Promise<"created" | "exists"> {
    if (CONTENT_NAMED.test(key)) this.#uploadedTo = this.url;
    else if (manifestIdOf(key) !== undefined) this.#refuseSplitCheckpoint();
    const write = this.#present.putIfAbsent(key, bytes);
    this.#writes.add(write);
    return write.finally(() => this.#writes.delete(write));
  }

  async get(key: string): ReturnType<ObjectStore["get"]> {
    return this.#present.get(key);
  }

  async head(key: string): ReturnType<ObjectStore["head"]> {
    const found = await this.#present.head(key);
    if (found === undefined && manifestIdOf(key) !== undefined) this.#onMissing();
    return found;
  }

  async list(...request: Parameters<ObjectStore["list"]>): ReturnType<ObjectStore["list"]> {
    return this.#present.list(...request);
  }

  async delete(key: string): Promise<void> {
    return this.#present.delete(key);
  }

  async now(): Promise<number> {
    return this.#present.now();
  }

  contentName(sha256: string): string {
    return this.#present.contentName(sha256);
  }

  async keepKey(): ReturnType<CheckpointStore["keepKey"]> {
    return this.#present.keepKey();
  }

  /** A move copies only the data that a manifest names. */
  #refuseSplitCheckpoint(): void {
    const uploadedTo = this.#uploadedTo ?? this.url;
    this.#uploadedTo = undefined;
    if (uploadedTo === this.url) return;
    throw new AppError("object-store-moved", `the agent left ${uploadedTo} while it took a checkpoint there`, {
      hint: "The next checkpoint has the same changes.",
    });
  }
}
