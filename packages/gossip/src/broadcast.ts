/**
 * Batches this member's newly committed changes before they are pushed to the other members. The first change is sent
 * immediately, and opens a window of a few milliseconds. Changes within the window are sent together when it ends.
 * Pushing only reduces latency, because a peer fetches anything that it misses in its periodic comparison
 * (anti-entropy).
 *
 *   idle ──offer: send──► open ──offer: collect──► open ──wake: send the collected changes──► open … ──wake: nothing──► idle
 */
import { type Change, changeBytes } from "@patina/base";
import type { GossipConfig } from "./config.js";

export interface BroadcastStep {
  /** Changes to push now, one frame per batch. */
  readonly batches: readonly (readonly Change[])[];
  /** Some of the changes delete rows. */
  readonly isUrgent: boolean;
  /** Call `onWake` after this delay. Undefined means that no new timer is needed. */
  readonly wakeAfterMs: number | undefined;
}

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
      return this.#take(this.#windowMs);
    }
    // A batch that is sent before the window ends needs no new timer, because the window's timer is still pending.
    const isDue = this.#gatheredBytes >= this.#config.coalesceBytesMax || (isUrgent && isBusy);
    return isDue ? this.#take(undefined) : NOTHING;
  }

  onWake(): BroadcastStep {
    if (this.#gathered.length > 0) return this.#take(this.#windowMs);
    this.#isWindowOpen = false;
    return NOTHING;
  }

  get #windowMs(): number {
    return this.#isBusy ? this.#config.gatherMs : this.#config.coalesceMs;
  }

  #take(wakeAfterMs: number | undefined): BroadcastStep {
    const batches = packChanges(this.#gathered, this.#config.frameBytesMax);
    const isUrgent = this.#isUrgent;
    this.#gathered = [];
    this.#gatheredBytes = 0;
    this.#isUrgent = false;
    return { batches, isUrgent, wakeAfterMs };
  }
}

const NOTHING: BroadcastStep = { batches: [], isUrgent: false, wakeAfterMs: undefined };

/** Splits changes into frames of about `bytesMax`. Every frame has at least one change. */
export function packChanges(changes: readonly Change[], bytesMax: number): Change[][] {
  const frames: Change[][] = [];
  // The size of the current frame. Infinity makes the first change start a new frame.
  let bytes = Infinity;
  for (const change of changes) {
    const size = changeBytes(change);
    if (bytes + size > bytesMax) {
      frames.push([]);
      bytes = 0;
    }
    frames.at(-1)?.push(change);
    bytes += size;
  }
  return frames;
}
