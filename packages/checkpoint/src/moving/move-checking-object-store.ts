/**
 * Wraps an object store, and fails requests once the fleet has moved to another store. `patina fleet move-store` leaves
 * a move marker under `sealing/` in the old store. The encryption layer above this wrapper lists that folder before its
 * first request anyway, so finding the marker costs no extra request.
 *
 * Each restore of a cluster takes the next "generation" number by writing a restore record. During a move, two restores
 * could use the same number, one in each store. Two rules prevent that:
 *
 * - In the old store, a record counts only if there is still no marker after the record was written or read. The move
 *   writes its marker before it lists the records to copy, so every record that counts reaches the new store.
 * - The new store accepts no new generation until the move is done.
 */
import { generationOfKey } from "../manifest/keys.js";
import type { ObjectFacts, ObjectStore, StoredObject } from "../object-store.js";
import { SEALING } from "../sealing/stored-key-records.js";
import { readIncomingMove, readMoveMarker, movedError, unfinishedMove } from "./move-records.js";

function isRestoreRecord(key: string): boolean {
  return generationOfKey(key) !== undefined;
}

export class MoveCheckingObjectStore implements ObjectStore {
  readonly url: string;
  readonly #inner: ObjectStore;
  /** Whether the latest check found a move marker. */
  #isMoved = false;

  constructor(inner: ObjectStore) {
    this.url = inner.url;
    this.#inner = inner;
  }

  async putIfAbsent(key: string, bytes: Uint8Array): Promise<"created" | "exists"> {
    if (!isRestoreRecord(key)) return (await this.#storeUnlessMoved()).putIfAbsent(key, bytes);
    // This write opens a generation. No move out of this store may precede it, and a move into it must be finished.
    await this.#listSealingOrThrowIfMoved();
    const arrival = await readIncomingMove(this.#inner);
    if (arrival.state === "begun") throw unfinishedMove(this, arrival);
    const outcome = await this.#inner.putIfAbsent(key, bytes);
    // A move that began during the write may have missed this record, so the restore must then fail.
    await this.#listSealingOrThrowIfMoved();
    return outcome;
  }

  async get(key: string): Promise<Uint8Array | undefined> {
    const bytes = await (await this.#storeUnlessMoved()).get(key);
    if (bytes !== undefined && isRestoreRecord(key)) await this.#listSealingOrThrowIfMoved();
    return bytes;
  }

  async head(key: string): Promise<ObjectFacts | undefined> {
    return (await this.#storeUnlessMoved()).head(key);
  }

  async list(...request: Parameters<ObjectStore["list"]>): Promise<StoredObject[]> {
    const [prefix] = request;
    // The check for a move lists `sealing/` itself, so its listing serves as the response.
    if (prefix === SEALING) return this.#listSealingOrThrowIfMoved();
    return (await this.#storeUnlessMoved()).list(...request);
  }

  async delete(key: string): Promise<void> {
    await (await this.#storeUnlessMoved()).delete(key);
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
  async #storeUnlessMoved(): Promise<ObjectStore> {
    if (this.#isMoved) await this.#listSealingOrThrowIfMoved();
    return this.#inner;
  }

  /** Lists `sealing/`, and throws `object-store-moved` if the folder has a move marker. */
  async #listSealingOrThrowIfMoved(): Promise<StoredObject[]> {
    const listed = await this.#inner.list(SEALING);
    const marker = await readMoveMarker(this.#inner, listed);
    this.#isMoved = marker !== undefined;
    if (marker !== undefined) throw movedError(this, marker);
    return listed;
  }
}
