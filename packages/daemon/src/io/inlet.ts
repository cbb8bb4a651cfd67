/**
 * The one queue before the agent's steps: frames, timers and groups of writes. A step runs at once, unless earlier steps have just used up
 * their slice of the main thread, or another thread needs the database alone. Then steps wait here in order, and the main thread goes on
 * answering. If they waited inside SQLite, the whole thread would block.
 */
import { AppError } from "@patina/base";
import { giveWay, monotonicMs, SLICE_MS } from "@patina/system";

/** Beyond either limit, waiting steps run without giving way, and work that has the database alone is asked to end. */
const WAITING_MAX = { steps: 10_000, bytes: 64 << 20 };

interface Step {
  readonly run: () => void;
  /** Of the frame that it holds in memory. */
  readonly bytes: number;
}

export class Inlet {
  readonly #nowMs: () => number;
  readonly #waiting: Step[] = [];
  #waitingBytes = 0;
  /** Since steps last gave way. */
  #workedMs = 0;
  #isGivingWay = false;
  #isRunning = false;
  #isDrained = false;
  #holder: AbortController | undefined;
  /** With those that still wait for their turn. */
  #holds = 0;

  constructor(nowMs = monotonicMs) {
    this.#nowMs = nowMs;
  }

  /** Other work has the database alone, or will have it before a step that is given now. */
  get isHeld(): boolean {
    return this.#holds > 0;
  }

  give(run: () => void, bytes = 0): void {
    this.#waiting.push({ run, bytes });
    this.#waitingBytes += bytes;
    if (this.#isFull) this.#holder?.abort(crowdedError());
    this.#runWaiting();
  }

  /**
   * Begins `work` after the steps that wait now, and lets all later ones wait until it has ended. `full` aborts when too many wait, and
   * the work must then end without delay.
   */
  async alone<T>(work: (full: AbortSignal) => Promise<T>): Promise<T> {
    const holder = new AbortController();
    this.#holds++;
    await new Promise<void>((resolve) => {
      this.give(() => {
        this.#holder = holder;
        resolve();
      });
    });
    try {
      return await work(holder.signal);
    } finally {
      this.#holds--;
      if (this.#holder === holder) this.#holder = undefined;
      this.#runWaiting();
    }
  }

  /** For a stop: runs all waiting steps now, and later ones at once. */
  drain(): void {
    this.#isDrained = true;
    this.#runWaiting();
  }

  get #isFull(): boolean {
    return this.#waiting.length >= WAITING_MAX.steps || this.#waitingBytes >= WAITING_MAX.bytes;
  }

  get #mayRun(): boolean {
    return this.#isDrained || (this.#holder === undefined && (!this.#isGivingWay || this.#isFull));
  }

  /** A step that gives another step is finished first. */
  #runWaiting(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    try {
      for (let step; this.#mayRun && (step = this.#waiting.shift()) !== undefined;) this.#run(step);
    } finally {
      this.#isRunning = false;
    }
  }

  #run({ run, bytes }: Step): void {
    const beganMs = this.#nowMs();
    this.#waitingBytes -= bytes;
    run();
    this.#workedMs += this.#nowMs() - beganMs;
    if (this.#workedMs < SLICE_MS || this.#isGivingWay) return;
    this.#isGivingWay = true;
    const goOn = (): void => {
      [this.#isGivingWay, this.#workedMs] = [false, 0];
      this.#runWaiting();
    };
    giveWay(this.#workedMs, goOn, this.#nowMs);
  }
}

/** For work of another thread that cannot be interrupted: the steps go on without it once too many wait. */
export async function untilFull(work: Promise<unknown>, full: AbortSignal): Promise<void> {
  const overflow = new Promise((resolve) =>
    full.aborted ? resolve(undefined) : full.addEventListener("abort", resolve),
  );
  await Promise.race([work, overflow]);
}

function crowdedError(): AppError {
  return new AppError("store-busy", "the transaction, which changed nothing, kept too many other changes waiting", {
    hint: "Split it, write by key, or try again when the region is less busy.",
  });
}
