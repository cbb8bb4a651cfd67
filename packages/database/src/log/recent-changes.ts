/**
 * Caches the latest changes in memory with their original bytes. A peer that has just missed a change can then be sent
 * the original, instead of one that is rebuilt from the rows.
 *
 * All bytes share one ring buffer. With a separate buffer for each change, V8 would run a full garbage collection for
 * every eight megabytes. Under a flood of writes, that would happen ten times a second, and each collection would take
 * as long as writing a hundred rows.
 *
 * Changes are written one after another. When the buffer has reached its limit and is full, writing starts again at
 * offset 0, and evicts the changes that it overwrites. Those are always the oldest ones.
 */
import { type ApplyOutcome, type Change, changeBytes, must, type OriginId } from "@patina/base";

interface Recent extends Omit<Change, "body" | "chain"> {
  /** The running hash of the writer's history, if the change carries one. */
  readonly chain: bigint | undefined;
  /** The offset of the change's body in the ring buffer. */
  readonly start: number;
  readonly length: number;
}

/** The buffer's first size. It doubles until it reaches its limit. */
const BYTES_AT_FIRST = 64 << 10;

export class RecentChanges {
  readonly #bytesMax: number;
  #buffer: Uint8Array;
  readonly #byOrigin = new Map<OriginId, Map<number, Recent>>();
  /** The changes in the order of arrival. Entries before `#oldestIndex` are gone. */
  #arrivals: (Recent | undefined)[] = [];
  #oldestIndex = 0;
  /** Where the next change's bytes go. */
  #writeOffset = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#buffer = new Uint8Array(Math.min(BYTES_AT_FIRST, bytesMax));
  }

  /** Adds a change. A version that is here already keeps its bytes. */
  add(change: Change): void {
    const { origin, version, hlc, body, chain } = change;
    // Only the body is stored in the buffer, but `room` also includes the size of its `Recent` entry. Otherwise, many
    // small changes could take far more memory than `bytesMax`.
    const room = changeBytes(change);
    if (room > this.#bytesMax || this.#byOrigin.get(origin)?.has(version) === true) return;
    const start = this.#makeRoom(room);
    this.#buffer.set(body, start);
    const { length } = body;
    const recent: Recent = { origin, version, hlc, start, length, chain };
    const changes = this.#byOrigin.get(origin);
    if (changes === undefined) this.#byOrigin.set(origin, new Map([[version, recent]]));
    else changes.set(version, recent);
    this.#arrivals.push(recent);
  }

  /** Reserves `room` bytes and returns their offset. The oldest changes are evicted if they are in the way. */
  #makeRoom(room: number): number {
    while (this.#writeOffset + room > this.#buffer.length && this.#buffer.length < this.#bytesMax) this.#grow();
    // A change is never split. If it does not fit at the end, give up the rest of the buffer and wrap around.
    if (this.#writeOffset + room > this.#buffer.length) {
      this.#evictWithin(this.#writeOffset, this.#buffer.length);
      this.#writeOffset = 0;
    }
    const start = this.#writeOffset;
    this.#writeOffset += room;
    this.#evictWithin(start, this.#writeOffset);
    return start;
  }

  #grow(): void {
    const before = this.#buffer;
    this.#buffer = new Uint8Array(Math.min(2 * before.length, this.#bytesMax));
    this.#buffer.set(before);
  }

  /** Evicts the oldest changes for as long as they start within this range of the buffer. */
  #evictWithin(from: number, to: number): void {
    while (this.#oldestIndex < this.#arrivals.length) {
      const oldest = must(this.#arrivals[this.#oldestIndex], "the oldest change");
      if (oldest.start < from || oldest.start >= to) break;
      this.#arrivals[this.#oldestIndex++] = undefined;
      const { origin, version } = oldest;
      const changes = must(this.#byOrigin.get(origin), "an origin's changes");
      changes.delete(version);
      if (changes.size === 0) this.#byOrigin.delete(origin);
    }
    // Compact the list only once half of it is evicted, so that the cost of copying stays low.
    if (this.#oldestIndex * 2 < this.#arrivals.length) return;
    this.#arrivals = this.#arrivals.slice(this.#oldestIndex);
    this.#oldestIndex = 0;
  }

  /**
   * Caches those of the `fresh` changes that were applied. Do not pass versions that were already held: a duplicate may
   * have different bytes, rebuilt from a peer's rows, and those bytes were never validated.
   */
  addApplied(fresh: readonly Change[], { quarantined }: ApplyOutcome): void {
    const refused = new Set(quarantined.map(({ change }) => change));
    for (const change of fresh) if (!refused.has(change)) this.add(change);
  }

  get(origin: OriginId, version: number): Change | undefined {
    const recent = this.#byOrigin.get(origin)?.get(version);
    if (recent === undefined) return undefined;
    const { hlc, start, length, chain } = recent;
    const body = this.#buffer.slice(start, start + length);
    return chain === undefined ? { origin, version, hlc, body } : { origin, version, hlc, body, chain };
  }
}
