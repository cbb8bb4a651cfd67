/**
 * Runs an agent's backup work on each tick of its checkpoint schedule, in two independent queues. One takes deltas,
 * which are quick, and whose frequency determines how much data a disaster can lose. The other does the slow work (full
 * checkpoints, test restores and pruning), so that it never delays a delta.
 */
import pLimit, { type LimitFunction } from "p-limit";
import { startAlarm } from "./alarm.ts";

export interface SchedulerOptions {
  /** Whether this agent's replica has caught up and is complete. While it is not, the other members do the work. */
  readonly isReady: () => boolean;
  /** Called at every tick at which the agent is ready, even while both queues are busy. */
  readonly onTick: () => void;
  readonly takeDelta: () => Promise<void>;
  /** The slow jobs, which run one after the other. */
  readonly longWork: readonly (() => Promise<void>)[];
  /** Called when a job fails. The next tick runs the job again. */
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

  /** Runs the jobs unless the queue is still busy. Skipping them is safe, because the next tick offers them again. */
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
