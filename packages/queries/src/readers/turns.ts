/**
 * An agent has only a few child processes for users' SQL, and this queue decides who gets one next. A _turn_ is the use
 * of one process. API callers are served in rotation, and a caller with nothing running goes first, so that one caller
 * with many queries cannot keep the others waiting.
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

  /**
   * Calls `begin` when it is this work's turn, perhaps at once. The returned function ends the turn or the wait. Throws
   * `too-many`.
   */
  enqueue(caller: string, begin: () => void): () => void {
    const callerQueue = this.#waiting.get(caller) ?? new Set();
    const totalWaiting = [...this.#waiting.values()].reduce((sum, { size }) => sum + size, 0);
    const { queriesQueuedMax } = this.#limits;
    const isQueueFull = callerQueue.size >= queriesQueuedMax || totalWaiting >= 2 * queriesQueuedMax;
    if (!this.#hasRoom(caller) && isQueueFull) {
      throw new AppError("too-many", `${totalWaiting} statements are already waiting`, { hint: "Retry more slowly." });
    }
    this.#waiting.set(caller, callerQueue.add(begin));
    this.#startWaitingWork();
    return () => {
      // Work that is no longer in the queue has begun, so its turn ends. Otherwise, only its wait is cancelled.
      if (!callerQueue.delete(begin)) this.#end(caller);
      else if (callerQueue.size === 0) this.#waiting.delete(caller);
    };
  }

  #end(caller: string): void {
    const left = (this.#runningTurns.get(caller) ?? 0) - 1;
    if (left > 0) this.#runningTurns.set(caller, left);
    else this.#runningTurns.delete(caller);
    const callerQueue = this.#waiting.get(caller);
    // Move the caller to the end of the rotation.
    if (callerQueue !== undefined && this.#waiting.delete(caller)) this.#waiting.set(caller, callerQueue);
    this.#startWaitingWork();
  }

  #hasRoom(caller: string): boolean {
    const { workers, spareWorkers } = this.#limits;
    const totalRunning = [...this.#runningTurns.values()].reduce((sum, count) => sum + count, 0);
    return totalRunning < workers + (this.#runningTurns.has(caller) ? 0 : spareWorkers);
  }

  /** Starts waiting work for as long as there is room. Callers with nothing running go first. */
  #startWaitingWork(): void {
    for (;;) {
      const callersWithRoom = [...this.#waiting].filter(([caller]) => this.#hasRoom(caller));
      const next = callersWithRoom.find(([caller]) => !this.#runningTurns.has(caller)) ?? callersWithRoom[0];
      if (next === undefined) return;
      const [caller, callerQueue] = next;
      const [begin] = callerQueue;
      if (begin === undefined) return;
      callerQueue.delete(begin);
      if (callerQueue.size === 0) this.#waiting.delete(caller);
      this.#runningTurns.set(caller, (this.#runningTurns.get(caller) ?? 0) + 1);
      begin();
    }
  }
}
