/**
 * Starts checkpoint work on one clock, in two queues. Deltas are short and bound how much data a loss costs, so they never wait for
 * long work: bases, test restores and pruning.
 */
import pLimit, { type LimitFunction } from "p-limit";
import { startAlarm } from "./alarm.js";

export interface SchedulerOptions {
  /** True while this copy is as complete as any other. Until then other members do the work. */
  readonly isReady: () => boolean;
  /** Called at every tick, even while both queues are busy. */
  readonly onTick: () => void;
  readonly takeDelta: () => Promise<void>;
  /** Done one after the other. */
  readonly longWork: readonly (() => Promise<void>)[];
  /** The next tick tries again. */
  readonly onFailed: (error: unknown) => void;
}

export class CheckpointScheduler {
  readonly #options: SchedulerOptions;
  readonly #stopAlarm: () => Promise<void>;
  readonly #deltas = pLimit(1);
  readonly #longWork = pLimit(1);
  #isClosed = false;

  /** `expression` has cron's syntax, with seconds first. */
  constructor(expression: string, options: SchedulerOptions) {
    this.#options = options;
    this.#stopAlarm = startAlarm(expression, () => void this.tick());
  }

  /** Never throws. Resolves when the work that it started is done. */
  async tick(): Promise<void> {
    const { isReady, onTick, takeDelta, longWork } = this.#options;
    if (this.#isClosed || !isReady()) return;
    onTick();
    await Promise.all([this.#start(this.#deltas, [takeDelta]), this.#start(this.#longWork, longWork)]);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#stopAlarm();
  }

  /** A busy queue takes nothing more: the next tick offers the work again. */
  async #start(queue: LimitFunction, work: readonly (() => Promise<void>)[]): Promise<void> {
    if (queue.activeCount + queue.pendingCount > 0) return;
    await queue(async () => {
      for (const each of work) await this.#attempt(each);
    });
  }

  async #attempt(work: () => Promise<void>): Promise<void> {
    try {
      if (!this.#isClosed) await work();
    } catch (thrown) {
      if (!this.#isClosed) this.#options.onFailed(thrown);
    }
  }
}
