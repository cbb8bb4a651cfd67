/**
 * The history of machine changes is recorded in small steps, so that it does not hold up the agent. This class
 * schedules the next step. At most one step is pending: scheduling a step replaces the one that was scheduled before.
 */
import { yieldUntilIdle } from "@patina/system";

export class StepTimer {
  readonly #step: () => void;
  #timer: NodeJS.Timeout | undefined;
  /** Increases with each cancellation. A yield cannot be cancelled, so its callback checks this number instead. */
  #scheduleId = 0;
  /** True while the pending step was scheduled by `idleFor`. */
  #isIdle = false;

  constructor(step: () => void) {
    this.#step = step;
  }

  runAfter(delayMs: number): void {
    this.cancel();
    this.#isIdle = false;
    this.#timer = setTimeout(this.#step, delayMs).unref();
  }

  /** Like `runAfter`, for when there is no work. `runAfterIfIdle` can replace this wait when new work arrives. */
  idleFor(delayMs: number): void {
    this.runAfter(delayMs);
    this.#isIdle = true;
  }

  /** If this replaced every pending step, a steady stream of calls would postpone the step for ever. */
  runAfterIfIdle(delayMs: number): void {
    if (this.#isIdle) this.runAfter(delayMs);
  }

  /** Lets other work run first. `workedMs` is how long the previous step took. */
  runAfterYield(workedMs: number): void {
    this.cancel();
    const scheduleId = this.#scheduleId;
    yieldUntilIdle(workedMs, () => {
      if (scheduleId === this.#scheduleId) this.#step();
    });
    this.#isIdle = false;
  }

  cancel(): void {
    clearTimeout(this.#timer);
    this.#scheduleId++;
  }
}
