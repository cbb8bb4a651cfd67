/**
 * How long work shares the main thread with answers. It works in steps, and after about a millisecond it gives way to whatever has
 * arrived meanwhile.
 *
 * One turn of the event loop is not enough for that. Node reads only 32 datagrams of a socket in a turn, so steps of 30 ms with one turn
 * between them would let the DNS answer 1,000 queries a second, and drop the rest.
 */
import { setTimeout as delay } from "node:timers/promises";
import { monotonicMs } from "./clock.js";

/** Work gives way after the step that exceeds this time. */
export const SLICE_MS = 1;
/** A turn of the event loop that is shorter has found next to nothing waiting. */
const QUIET_TURN_MS = 0.25;
/** After a process was frozen in the middle of a step, its work must not wait as long again. */
const GIVE_WAY_MS_MAX = 1000;

/**
 * Calls `goOn` once the thread has done all that waited, and at least one turn of the event loop later. A thread that never catches up
 * goes on after `workedMs`, so long work gets half of its time, and cannot starve.
 */
export function giveWay(workedMs: number, goOn: () => void, nowMs = monotonicMs): void {
  const latestMs = nowMs() + Math.min(workedMs, GIVE_WAY_MS_MAX);
  const look = (lookedMs: number): void => {
    const atMs = nowMs();
    if (atMs - lookedMs < QUIET_TURN_MS || atMs >= latestMs) goOn();
    else setImmediate(look, atMs);
  };
  // The work may have run after this turn's sockets were read, so only the next turn can show that they are empty.
  setImmediate(look, -Infinity);
}

/** For a loop of steps: `for (const slices = new Slices(); …; await slices.next())`. */
export class Slices {
  readonly #nowMs: () => number;
  #beganMs: number;

  constructor(nowMs = monotonicMs) {
    this.#nowMs = nowMs;
    this.#beganMs = nowMs();
  }

  /** Gives way for the step since the last call. */
  async next(): Promise<void> {
    const workedMs = this.#nowMs() - this.#beganMs;
    await new Promise<void>((resolve) => giveWay(workedMs, resolve, this.#nowMs));
    this.#beganMs = this.#nowMs();
  }
}

/** For work that never ends, and so must leave the processor idle, too. */
export interface Ration {
  /** The work ends after so much of it, and the caller continues it later. */
  readonly workMs: number;
  /** Between two slices. */
  readonly pauseMs: number;
}

/** Calls `step` until it returns false, or the ration is used up. The pauses keep no process alive. */
export async function inSlices(step: () => boolean, ration: Ration, nowMs = monotonicMs): Promise<void> {
  for (let leftMs = ration.workMs; ; await delay(ration.pauseMs, undefined, { ref: false })) {
    const beganMs = nowMs();
    do if (!step()) return;
    while (nowMs() - beganMs < SLICE_MS);
    leftMs -= nowMs() - beganMs;
    if (leftMs <= 0) return;
  }
}
