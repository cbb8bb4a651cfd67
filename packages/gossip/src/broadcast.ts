/**
 * Batches this member's newly committed changes before they are pushed to the other members. The first change is sent
 * immediately, and opens a window of a few milliseconds. Changes within the window are sent together when it ends, or
 * sooner if they fill a batch. Pushing only reduces latency, because a peer fetches anything that it misses in its
 * periodic comparison (anti-entropy).
 *
 * For example, with a window of 2 ms, a change at 0 ms is sent at once. Changes at 0.5 ms and 1 ms are sent together at
 * 2 ms, which starts another window. If that window stays empty, the next change is sent at once again.
 */
import { type Change, changeBytes } from "@patina/base";
import type { GossipConfig } from "./config.ts";

export interface BroadcastStep {
  /** Changes to push now, one frame per batch. */
  readonly batches: readonly (readonly Change[])[];
  /** Some of the changes delete rows. They get priority, because proxies may still be using a deleted machine. */
  readonly isUrgent: boolean;
  /** Call `onWake` after this delay. Undefined means that no new timer is needed. */
  readonly wakeAfterMs: number | undefined;
}

const NOTHING: BroadcastStep = { batches: [], isUrgent: false, wakeAfterMs: undefined };
/** A batch that is sent before the window ends needs no new timer, because the window's timer is still pending. */
const KEEP_PENDING_TIMER = undefined;

export class Broadcast {
  readonly #config: GossipConfig;
  #gathered: Change[] = [];
  #gatheredBytes = 0;
  #isUrgent = false;
  #isWindowOpen = false;
  #isBusy = false;

  constructor(config: GossipConfig) {
    this.#config = config;
  }

  /**
   * Adds newly committed changes. A busy writer uses a longer window, because each frame wakes every other member.
   * Urgent changes (deletions) do not wait for that longer window.
   */
  offer(changes: readonly Change[], isUrgent = false, isBusy = false): BroadcastStep {
    if (changes.length === 0) return NOTHING;
    this.#isBusy = isBusy;
    this.#gathered.push(...changes);
    this.#isUrgent ||= isUrgent;
    for (const change of changes) this.#gatheredBytes += changeBytes(change);
    if (!this.#isWindowOpen) {
      this.#isWindowOpen = true;
      return this.#flush(this.#windowMs);
    }
    const isBatchFull = this.#gatheredBytes >= this.#config.coalesceBytesMax;
    const skipsLongWindow = isUrgent && isBusy;
    return isBatchFull || skipsLongWindow ? this.#flush(KEEP_PENDING_TIMER) : NOTHING;
  }

  onWake(): BroadcastStep {
    if (this.#gathered.length > 0) return this.#flush(this.#windowMs);
    this.#isWindowOpen = false;
    return NOTHING;
  }

  get #windowMs(): number {
    return this.#isBusy ? this.#config.gatherMs : this.#config.coalesceMs;
  }

  #flush(wakeAfterMs: number | undefined): BroadcastStep {
    const batches = packChanges(this.#gathered, this.#config.frameBytesMax);
    const isUrgent = this.#isUrgent;
    this.#gathered = [];
    this.#gatheredBytes = 0;
    this.#isUrgent = false;
    return { batches, isUrgent, wakeAfterMs };
  }
}

/** Splits changes into frames of about `bytesMax`. Every frame has at least one change. */
export function packChanges(changes: readonly Change[], bytesMax: number): Change[][] {
  const frames: Change[][] = [];
  let frameBytes = 0;
  for (const change of changes) {
    const size = changeBytes(change);
    if (frames.length === 0 || frameBytes + size > bytesMax) {
      frames.push([]);
      frameBytes = 0;
    }
    frames.at(-1)?.push(change);
    frameBytes += size;
  }
  return frames;
}
