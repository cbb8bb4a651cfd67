/**
 * Limits the memory of the `Inbox`, where received changes wait until they can be applied in order. The pool has one
 * buffer per writer (origin), keeps totals over all buffers, and decides what to drop when they are full. Dropping is
 * safe, because the periodic comparison with peers fetches the missing versions (numbered changes) again.
 *
 * Earlier versions take precedence over later ones. An origin's `nextVersion`, the first that the database lacks, is
 * accepted even if the pool is full, because all later versions are waiting for it.
 */
import { type Change, changeBytes, type OriginId, Ranges } from "@patina/base";
import type { GossipConfig } from "./config.ts";
import type { ReorderBuffer } from "./reorder-buffer.ts";

export class BufferPool {
  readonly #config: GossipConfig;
  readonly #byOrigin = new Map<OriginId, ReorderBuffer>();
  #bytes = 0;
  #changeCount = 0;
  #emptySpans = 0;
  #dropped = 0;

  constructor(config: GossipConfig) {
    this.#config = config;
  }

  /** The buffers that have content. Change their content only through `update`, or the totals become wrong. */
  get buffers(): ReadonlyMap<OriginId, ReorderBuffer> {
    return this.#byOrigin;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get droppedCount(): number {
    return this.#dropped;
  }

  addChange(buffer: ReorderBuffer, change: Change, nextVersion: number): void {
    const isNext = change.version === nextVersion;
    if (!isNext && !this.#makeRoom(buffer, change)) {
      this.#dropped++;
      return;
    }
    this.update(buffer, () => buffer.add(change));
  }

  /** Adds versions whose rows have all been overwritten. They are stored and counted as spans, such as 5–9. */
  addEmpties(buffer: ReorderBuffer, versions: Ranges, nextVersion: number): void {
    const allEmpties = buffer.empties.union(versions);
    const spansOfOtherOrigins = this.#emptySpans - buffer.emptySpans;
    const spansAllowed = Math.max(0, this.#config.parkedVersionsMax - spansOfOtherOrigins);
    let accepted = allEmpties.takeSpans(spansAllowed);
    if (accepted.spanCount < allEmpties.spanCount) this.#dropped++;

    // The span with `nextVersion` is accepted even beyond the limit.
    const nextSpan = versions.spans.find(([low, high]) => low <= nextVersion && nextVersion <= high);
    if (nextSpan !== undefined) {
      const [, high] = nextSpan;
      accepted = accepted.union(Ranges.of(nextVersion, high));
    }
    this.update(buffer, () => buffer.setEmpties(accepted));
  }

  /** Runs `act` on a buffer and updates the totals. The buffer is in the pool afterwards only if it has content. */
  update<T>(buffer: ReorderBuffer, act: () => T): T {
    const { origin, bytes, changeCount, emptySpans } = buffer;
    const result = act();
    this.#bytes += buffer.bytes - bytes;
    this.#changeCount += buffer.changeCount - changeCount;
    this.#emptySpans += buffer.emptySpans - emptySpans;
    if (buffer.isEmpty) this.#byOrigin.delete(origin);
    else if (!this.#byOrigin.has(origin)) this.#byOrigin.set(origin, buffer);
    return result;
  }

  /**
   * Drops later versions of the same origin to make room for an earlier one, and returns whether that succeeded.
   * Otherwise, later versions could fill the buffer and keep out the ones that they are waiting for, so that the origin
   * would advance by only one version per response.
   */
  #makeRoom(buffer: ReorderBuffer, change: Change): boolean {
    while (this.#isFullFor(buffer, changeBytes(change))) {
      if (buffer.lastChange <= change.version) return false;
      this.update(buffer, () => buffer.dropLast());
      this.#dropped++;
    }
    return true;
  }

  #isFullFor(buffer: ReorderBuffer, bytes: number): boolean {
    const { parkedBytesMax, parkedVersionsMax, parkedOriginShare } = this.#config;
    if (this.#bytes + bytes > parkedBytesMax || this.#changeCount >= parkedVersionsMax) return true;
    // A single origin may use only a fraction of each limit.
    const isOverShare =
      buffer.bytes + bytes > parkedBytesMax * parkedOriginShare ||
      buffer.changeCount >= parkedVersionsMax * parkedOriginShare;
    return isOverShare;
  }
}
