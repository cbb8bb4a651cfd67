/**
 * Wraps an object store, and fails requests once the fleet has moved its backups to another store. `patina fleet
 * move-store` leaves a "move marker" in the old store, in the folder `sealing/`. That folder holds the store's
 * encryption key, so every process lists it before using the store. The wrapper finds the marker in that listing, and
 * ordinary requests need no check of their own. Only the writes that a move must not miss are followed by a check, and a
 * restore's records are checked on every read too.
 *
 * A cluster that moves alone leaves its marker in its own folder, which the wrapper lists at the same moments.
 */
import { generationOfKey, isFinishedKey, manifestIdOf, partsOfId } from "../manifest/keys.ts";
import type { ObjectFacts, ObjectStore, StoredObject } from "../object-store.ts";
import { SEALING } from "../sealing/stored-key-records.ts";
import { readIncomingMove, readMoveMarker, movedError, unfinishedMoveError } from "./move-records.ts";
import { isCopiedRecord } from "./store-copy.ts";

/**
 * Whether the key names the numbered record with which an operator's restore commits. Every read and write of such a
 * record checks for a move again. Otherwise, two restores could commit under the same number, one in each store.
 */
function isRestoreRecord(key: string): boolean {
  return generationOfKey(key) !== undefined;
}

/**
 * Whether a write must fail if a move may have missed it. That holds for all records that a move copies, except:
 *
 * - Deltas, whose cost the listings would double. The move pauses the agents that take them instead.
 * - The note that a restore has finished. After an error, the operator would run the command again, and restore a
 *   second time if the note had been copied after all.
 */
function mustReachNewStore(key: string): boolean {
  const id = manifestIdOf(key);
  const isDelta = id !== undefined && partsOfId(id)?.level !== "base";
  return isCopiedRecord(key) && !isDelta && !isFinishedKey(key);
}

export class MoveCheckingObjectStore implements ObjectStore {
  readonly url: string;
  readonly #inner: ObjectStore;
  readonly #cluster: string | undefined;
  /** Whether the latest check found a move marker. */
  #isMoved = false;
  /** How many checks have found a marker. */
  #sightings = 0;

  constructor(inner: ObjectStore, cluster?: string) {
    this.#cluster = cluster;
    this.url = inner.url;
    this.#inner = inner;
  }

  async putIfAbsent(key: string, bytes: Uint8Array): Promise<"created" | "exists"> {
    if (isRestoreRecord(key)) await this.#assertNoMove();
    const outcome = await (await this.#storeUnlessMoved()).putIfAbsent(key, bytes);
    // A move may have begun during the write. A move writes its marker first, and then lists the records to copy. If
    // there is still no marker, any move will copy this record. If there is a marker, the move may have missed the
    // record, so the write must fail.
    if (mustReachNewStore(key)) await this.#listSealingOrThrowIfMoved();
    return outcome;
  }

  async get(key: string): Promise<Uint8Array | undefined> {
    const bytes = await (await this.#storeUnlessMoved()).get(key);
    // If the last check in `putIfAbsent` fails a restore, the record stays in the old store. A reader must not take
    // that record for a successful restore, so the reader checks for the marker too.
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

  /** Throws if the fleet has left this store, or has not finished moving to it. */
  async #assertNoMove(): Promise<void> {
    await this.#listSealingOrThrowIfMoved();
    // During a move to this store, a restore's record with the same number may still arrive from the old store.
    const arrival = await readIncomingMove(this.#inner);
    if (arrival.state === "begun") throw unfinishedMoveError(this, arrival);
  }

  /**
   * Returns the wrapped store, or throws if a marker was seen earlier and is still there. It looks again because an
   * operator may have deleted a false marker.
   */
  async #storeUnlessMoved(): Promise<ObjectStore> {
    if (this.#isMoved) await this.#listSealingOrThrowIfMoved();
    return this.#inner;
  }

  /** Lists `sealing/`, and throws `object-store-moved` if there is a move marker. */
  async #listSealingOrThrowIfMoved(): Promise<StoredObject[]> {
    const sightingsBefore = this.#sightings;
    const listed = await this.#inner.list(SEALING);
    const marker = await readMoveMarker(this.#inner, this.#cluster, listed);
    if (marker !== undefined) {
      this.#isMoved = true;
      this.#sightings++;
      throw movedError(this, marker);
    }
    // A slow listing from before the marker must not let a paused agent write again.
    if (this.#sightings === sightingsBefore) this.#isMoved = false;
    return listed;
  }
}
