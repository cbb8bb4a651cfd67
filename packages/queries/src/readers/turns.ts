/**
 * The queue of `ReaderPool`, which decides whose SQL gets a child process next. A _turn_ is the use of one process, and
 * `share` identifies a caller. Callers are served in rotation, and a caller with nothing running goes first, so that
 * one caller with many queries cannot keep the others waiting.
 */
import { AppError } from "@patina/base";

export interface TurnLimits {
  /** The number of turns that can run at the same time. */
  readonly workers: number;
  /** Additional turns, which are reserved for callers that have nothing running. */
  readonly spareWorkers: number;
  /**
   * The most waiting statements of one caller. All callers together may have twice as many, and further ones are
   * rejected.
   */
  readonly queriesQueuedMax: number;
}

export class Turns {
  readonly #limits: TurnLimits;
  /** The number of running turns of each caller. */
  readonly #runningTurns = new Map<string, number>();
  /** The waiting work of each caller. A caller moves to the end of the map when one of its turns finishes. */
  readonly #waiting = new Map<string, Set<() => void>>();

  constructor(limits: TurnLimits) {
    this.#limits = limits;
  }

  /** Calls `begin` when it is this work's turn, perhaps at once. The returned function ends the turn or the wait. Throws `too-many`. */
  ask(share: string, begin: () => void): () => void {
    const callerQueue = this.#waiting.get(share) ?? new Set();
    const totalWaiting = [...this.#waiting.values()].reduce((sum, { size }) => sum + size, 0);
    const { queriesQueuedMax } = this.#limits;
    if (!this.#hasRoom(share) && (callerQueue.size >= queriesQueuedMax || totalWaiting >= 2 * queriesQueuedMax)) {
      throw new AppError("too-many", `${totalWaiting} statements are already waiting`, { hint: "Retry more slowly." });
    }
    this.#waiting.set(share, callerQueue.add(begin));
    this.#serve();
    return () => {
      // Work that is no longer in the queue has begun, so its turn ends. Otherwise, only its wait is cancelled.
      if (!callerQueue.delete(begin)) this.#end(share);
      else if (callerQueue.size === 0) this.#waiting.delete(share);
    };
  }

  #end(share: string): void {
    const left = (this.#runningTurns.get(share) ?? 0) - 1;
    if (left > 0) this.#runningTurns.set(share, left);
    else this.#runningTurns.delete(share);
    const callerQueue = this.#waiting.get(share);
    // Move the caller to the end of the rotation.
    if (callerQueue !== undefined && this.#waiting.delete(share)) this.#waiting.set(share, callerQueue);
    this.#serve();
  }

  #hasRoom(share: string): boolean {
    const { workers, spareWorkers } = this.#limits;
    const totalRunning = [...this.#runningTurns.values()].reduce((sum, count) => sum + count, 0);
    return totalRunning < workers + (this.#runningTurns.has(share) ? 0 : spareWorkers);
  }

  /** Starts waiting work for as long as there is room. Callers with nothing running go first. */
  #serve(): void {
    for (;;) {
      const ready = [...this.#waiting].filter(([share]) => this.#hasRoom(share));
      const [share, callerQueue] = ready.find(([it]) => !this.#runningTurns.has(it)) ?? ready[0] ?? [];
      const [begin] = callerQueue ?? [];
      if (share === undefined || callerQueue === undefined || begin === undefined) return;
      callerQueue.delete(begin);
      if (callerQueue.size === 0) this.#waiting.delete(share);
      this.#runningTurns.set(share, (this.#runningTurns.get(share) ?? 0) + 1);
      begin();
    }
  }
}
