/** Does background work on the main thread in short slices, so that a write or an answer waits for one slice at most. */
import { setTimeout as delay } from "node:timers/promises";
import { monotonicMs } from "./clock.js";

export interface Slices {
  /** The work ends after so much of it, and the caller continues it later. */
  readonly workMs: number;
  /** The step that exceeds it is still finished. */
  readonly sliceMs: number;
  /** A change needs several turns of the event loop. Without a pause it would wait for a slice in each of them. */
  readonly pauseMs: number;
}

/** Calls `step` until it returns false, or the time is used up. The pauses keep no process alive. */
export async function inSlices(step: () => boolean, slices: Slices, nowMs = monotonicMs): Promise<void> {
  for (let leftMs = slices.workMs; ; await delay(slices.pauseMs, undefined, { ref: false })) {
    const beganMs = nowMs();
    do if (!step()) return;
    while (nowMs() - beganMs < slices.sliceMs);
    leftMs -= nowMs() - beganMs;
    if (leftMs <= 0) return;
  }
}
