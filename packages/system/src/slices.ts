/**
 * Lets long-running work share the main thread with requests. The work runs in slices of about a millisecond, and after
 * each slice it yields until the thread has handled all pending input, or for at most as long as the slice took.
 *
 * Yielding for a single turn of the event loop is not enough, because Node reads only 32 datagrams per socket in each
 * turn. With steps of 30 ms and one turn between them, a UDP service such as DNS could handle only 1,000 queries a
 * second, and would drop the rest.
 */
import { setTimeout as delay } from "node:timers/promises";
import { monotonicMs } from "./clock.ts";

/** A slice ends after the step that takes it past this duration. */
export const SLICE_MS = 1;
/** If a turn of the event loop is shorter than this, almost no input was waiting. */
const QUIET_TURN_MS = 0.25;
/** Caps the pause. Otherwise, work that was frozen in the middle of a step would wait for as long again. */
const YIELD_MS_MAX = 1000;

/**
 * Calls `resume` once the thread has handled all pending input, after at least one turn of the event loop. If the
 * thread stays busy, it resumes after `workedMs`, so long-running work gets half of the time and cannot starve.
 */
export function yieldUntilIdle(workedMs: number, resume: () => void, nowMs = monotonicMs): void {
  const deadlineMs = nowMs() + Math.min(workedMs, YIELD_MS_MAX);
  const check = (lastCheckMs: number): void => {
    const atMs = nowMs();
    const isIdle = atMs - lastCheckMs < QUIET_TURN_MS;
    if (isIdle || atMs >= deadlineMs) resume();
    else setImmediate(check, atMs);
  };
  // The first check never counts as idle, because the work may have run after this turn's sockets were read.
  setImmediate(check, -Infinity);
}

/** Makes a loop yield between its steps: `for (const slices = new Slices(); …; await slices.yieldToRequests())`. */
export class Slices {
  readonly #nowMs: () => number;
  #beganMs: number;

  constructor(nowMs = monotonicMs) {
    this.#nowMs = nowMs;
    this.#beganMs = nowMs();
  }

  /** Yields for at most as long as the step since the previous call took. */
  async yieldToRequests(): Promise<void> {
    const workedMs = this.#nowMs() - this.#beganMs;
    await new Promise<void>((resolve) => yieldUntilIdle(workedMs, resolve, this.#nowMs));
    this.#beganMs = this.#nowMs();
  }
}

/** Limits background work that never finishes, and would otherwise use all idle CPU time. */
export interface WorkBudget {
  /** The total working time of one call. The caller continues the work later. */
  readonly workMs: number;
  /** The pause between two slices. */
  readonly pauseMs: number;
}

/** Calls `step` until it returns false or the budget is used up. The pauses do not keep the process alive. */
export async function inSlices(step: () => boolean, budget: WorkBudget, nowMs = monotonicMs): Promise<void> {
  let leftMs = budget.workMs;
  for (;;) {
    const beganMs = nowMs();
    do {
      if (!step()) return;
    } while (nowMs() - beganMs < SLICE_MS);
    leftMs -= nowMs() - beganMs;
    if (leftMs <= 0) return;
    await delay(budget.pauseMs, undefined, { ref: false });
  }
}
