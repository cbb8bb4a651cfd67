/**
 * The queue through which all replication work reaches the agent: received frames, timers and groups of writes. Each
 * piece of work is a _step_. A step normally runs immediately. It waits here, in order, if earlier steps have just used
 * up their time slice, or if another thread needs exclusive access to the database. The main thread keeps serving
 * requests meanwhile, whereas a step that waited for a lock inside SQLite would block the whole thread.
 *
 * The queue is in one of four states, which `#mayRun` tells apart:
 *
 * - Normal: steps run at once, until together they have taken `SLICE_MS`.
 * - Yielding: steps wait while the event loop handles other input, unless the queue is full.
 * - Exclusive: steps wait for the work of `runExclusively`, such as a user's transaction in a child process.
 * - Drained: the agent is stopping, and no step waits any more.
 */
import { AppError } from "@patina/base";
import { yieldUntilIdle, monotonicMs, SLICE_MS } from "@patina/system";

/** At either limit the queue is full. Steps then run without yielding, and exclusive work is asked to stop. */
const WAITING_MAX = { steps: 10_000, bytes: 64 << 20 };
/**
 * At either limit the queue is congested, and the streams stop reading. The limits are far below those of a full queue,
 * because writes and timers wait behind the frames, and because every stream can still add the rest of one read.
 */
const CONGESTED_FROM = { steps: 256, bytes: 512 << 10 };
/** The longest slice that steps get to make up for a long wait. */
const LONG_SLICE_MAX_MS = 100;

interface Step {
  readonly run: () => void;
  /** The size of the frame that this step keeps in memory while it waits. */
  readonly bytes: number;
}

export class InputQueue {
  readonly #nowMs: () => number;
  readonly #waiting: Step[] = [];
  #waitingBytes = 0;
  /** The time that steps have run since they last yielded to the event loop. */
  #workedMs = 0;
  #sliceMs = SLICE_MS;
  /** The time slice is used up, and steps are waiting for the event loop to handle other input. */
  #isYielding = false;
  #isRunning = false;
  /** Set permanently by `drain`. */
  #isDrained = false;
  /** Aborts the exclusive work that is running. Undefined if there is none. */
  #exclusiveWork: AbortController | undefined;
  /** The number of unfinished calls of `runExclusively`, including those that are still queued. */
  #exclusiveCalls = 0;
  /** At most one for each stream. */
  readonly #uncongestedListeners: (() => void)[] = [];

  constructor(nowMs = monotonicMs) {
    this.#nowMs = nowMs;
  }

  /** Also true while the exclusive work is only queued, since a new step would have to wait for it too. */
  get hasExclusiveWork(): boolean {
    return this.#exclusiveCalls > 0;
  }

  /** False during exclusive work, which can last so long that a paused stream would miss its pings. */
  get isCongested(): boolean {
    if (this.#exclusiveWork !== undefined) return false;
    return this.#waiting.length >= CONGESTED_FROM.steps || this.#waitingBytes >= CONGESTED_FROM.bytes;
  }

  onceUncongested(listener: () => void): void {
    this.#uncongestedListeners.push(listener);
  }

  enqueue(run: () => void, bytes = 0): void {
    this.#waiting.push({ run, bytes });
    this.#waitingBytes += bytes;
    if (this.#isFull) this.#exclusiveWork?.abort(queueFullError());
    this.#runWaiting();
  }

  /**
   * Starts `work` after the steps that are already queued, and makes all later steps wait until it has finished. The
   * signal `full` aborts if the queue fills up, and the promise of `work` must then settle without delay.
   */
  async runExclusively<T>(work: (full: AbortSignal) => Promise<T>): Promise<T> {
    const controller = new AbortController();
    this.#exclusiveCalls++;
    await new Promise<void>((resolve) => {
      this.enqueue(() => {
        this.#exclusiveWork = controller;
        resolve();
      });
    });
    try {
      return await work(controller.signal);
    } finally {
      this.#exclusiveCalls--;
      if (this.#exclusiveWork === controller) this.#exclusiveWork = undefined;
      this.#runWaiting();
    }
  }

  /** Runs all waiting steps now, and later steps without any wait. It is called when the agent stops. */
  drain(): void {
    this.#isDrained = true;
    this.#runWaiting();
  }

  get #isFull(): boolean {
    return this.#waiting.length >= WAITING_MAX.steps || this.#waitingBytes >= WAITING_MAX.bytes;
  }

  get #mayRun(): boolean {
    if (this.#isDrained) return true;
    if (this.#exclusiveWork !== undefined) return false;
    return !this.#isYielding || this.#isFull;
  }

  /** Runs steps for as long as that is allowed. If a step enqueues another step, the first step finishes first. */
  #runWaiting(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    try {
      while (this.#mayRun) {
        const step = this.#waiting.shift();
        if (step === undefined) break;
        this.#run(step);
      }
    } finally {
      this.#isRunning = false;
    }
    if (this.#uncongestedListeners.length > 0 && !this.isCongested)
      for (const listener of this.#uncongestedListeners.splice(0)) listener();
  }

  /** Runs one step, and starts yielding to the event loop if that has used up the time slice. */
  #run({ run, bytes }: Step): void {
    const beganMs = this.#nowMs();
    this.#waitingBytes -= bytes;
    run();
    this.#workedMs += this.#nowMs() - beganMs;
    if (this.#workedMs < this.#sliceMs || this.#isYielding) return;
    this.#isYielding = true;
    const dueMs = this.#nowMs() + this.#workedMs;
    yieldUntilIdle(this.#workedMs, () => this.#resume(this.#nowMs() - dueMs), this.#nowMs);
  }

  /**
   * A yield lasts at least one turn of the event loop, which can take 200 ms on an overloaded host. With a normal slice
   * per turn, frames would arrive faster than they are handled, and the replica would turn stale. The steps that have
   * waited therefore get back the time by which the yield ran over.
   */
  #resume(overrunMs: number): void {
    this.#isYielding = false;
    this.#workedMs = 0;
    this.#sliceMs = Math.min(Math.max(SLICE_MS, overrunMs), LONG_SLICE_MAX_MS);
    this.#runWaiting();
    this.#sliceMs = SLICE_MS;
  }
}

/**
 * Wraps exclusive work in another thread that cannot be interrupted. Once too many steps are waiting, they resume
 * although the work is still running.
 */
export async function untilDoneOrQueueFull(work: Promise<unknown>, full: AbortSignal): Promise<void> {
  const overflow = new Promise((resolve) =>
    full.aborted ? resolve(undefined) : full.addEventListener("abort", resolve),
  );
  await Promise.race([work, overflow]);
}

function queueFullError(): AppError {
  return new AppError("store-busy", "the transaction was rolled back, because it kept too many other changes waiting", {
    hint: "Split it, write by key, or try again when the region is less busy.",
  });
}
