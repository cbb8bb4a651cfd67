/**
 * Wraps an object store, and fails requests once the fleet has moved to another store. `patina fleet move-store` leaves
 * a move marker under `sealing/` in the old store. The encryption layer above this wrapper lists that folder before its
 * first request anyway, so finding the marker costs no extra request.
 *
 * The wrapper also keeps a restore during a move from starting the same generation in both stores. It accepts a
 * generation's record only if there is still no marker after the record was written or read. The move lists the records
 * after writing the marker, so every accepted record reaches the new store. The new store in turn accepts no new
 * generation until the move is done.
 */
import { generationOfKey } from "../manifest/keys.js";
import type { ObjectFacts, ObjectStore, StoredObject } from "../object-store.js";
import { SEALING } from "../sealing/store-key.js";
import { arrivalAt, markOf, movedError, unfinishedMove } from "./move-records.js";

export class FencedObjectStore implements ObjectStore {
  readonly url: string;
  readonly #inner: ObjectStore;
  #isMoved = false;

  constructor(inner: ObjectStore) {
    this.url = inner.url;
    this.#inner = inner;
  }

  async putIfAbsent(key: string, bytes: Uint8Array): Promise<"created" | "exists"> {
    if (generationOfKey(key) === undefined) return (await this.#open()).putIfAbsent(key, bytes);
    await this.#look();
    const arrival = await arrivalAt(this.#inner);
    if (arrival.state === "begun") throw unfinishedMove(this, arrival);
    const outcome = await this.#inner.putIfAbsent(key, bytes);
    await this.#look();
    return outcome;
  }

  async get(key: string): Promise<Uint8Array | undefined> {
    const bytes = await (await this.#open()).get(key);
    if (bytes !== undefined && generationOfKey(key) !== undefined) await this.#look();
    return bytes;
  }

  async head(key: string): Promise<ObjectFacts | undefined> {
    return (await this.#open()).head(key);
  }

  async list(...request: Parameters<ObjectStore["list"]>): Promise<StoredObject[]> {
    return request[0] === SEALING ? this.#look() : (await this.#open()).list(...request);
  }

  async delete(key: string): Promise<void> {
    await (await this.#open()).delete(key);
  }

  async now(): Promise<number> {
    return this.#inner.now();
  }

  contentName(sha256: string): string {
    return this.#inner.contentName(sha256);
  }

  /**
   * Returns the wrapped store. If a marker was seen earlier, it checks again, because an operator may have deleted a
   * false marker.
   */
  async #open(): Promise<ObjectStore> {
    if (this.#isMoved) await this.#look();
    return this.#inner;
  }

  /** Lists `sealing/`, and throws `object-store-moved` if the folder has a move marker. */
  async #look(): Promise<StoredObject[]> {
    const listed = await this.#inner.list(SEALING);
    const mark = await markOf(this.#inner, listed);
    this.#isMoved = mark !== undefined;
    if (mark !== undefined) throw movedError(this, mark);
    return listed;
  }
}
