/**
 * Wraps an object store, and fails requests once the fleet has moved to another store. `patina fleet move-store` leaves
 * a move marker under `sealing/` in the old store. The encryption layer above this wrapper lists that folder before its
 * first request anyway, so finding the marker costs no extra request.
 *
 * Each restore of a cluster takes the next "generation" number by writing a restore record. During a move, two restores
 * could use the same number, one in each store, so these records get extra checks.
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
    await this.#listSealingOrThrowIfMoved();
    // If this is the new store, the move must have finished, because the old store's records may still be on their way.
    const arrival = await readIncomingMove(this.#inner);
    if (arrival.state === "begun") throw unfinishedMove(this, arrival);
    const outcome = await this.#inner.putIfAbsent(key, bytes);
    // A move writes its marker before it lists the records to copy. If there is still no marker, any later move will
    // therefore copy this record. Otherwise the move may have missed it, so the restore must fail.
    await this.#listSealingOrThrowIfMoved();
    return outcome;
  }

  async get(key: string): Promise<Uint8Array | undefined> {
    const bytes = await (await this.#storeUnlessMoved()).get(key);
    // A restore that failed in this way leaves its record behind, so a reader must check for the marker too.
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
