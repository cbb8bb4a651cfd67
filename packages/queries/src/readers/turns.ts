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
  readonly #held = new Map<string, number>();
  /** The waiting work of each caller. A caller moves to the end of the map when one of its turns finishes. */
  readonly #waiting = new Map<string, Set<() => void>>();

  constructor(limits: TurnLimits) {
    this.#limits = limits;
  }

  /** Calls `begin` when it is this work's turn, perhaps at once. The returned function ends the turn or the wait. Throws `too-many`. */
  ask(share: string, begin: () => void): () => void {
    const own = this.#waiting.get(share) ?? new Set();
    const all = [...this.#waiting.values()].reduce((sum, { size }) => sum + size, 0);
    const { queriesQueuedMax } = this.#limits;
    if (!this.#hasRoom(share) && (own.size >= queriesQueuedMax || all >= 2 * queriesQueuedMax)) {
      throw new AppError("too-many", `${all} statements are already waiting`, { hint: "Retry more slowly." });
    }
    this.#waiting.set(share, own.add(begin));
    this.#serve();
    return () => {
      // Work that is no longer in the queue has begun, so its turn ends. Otherwise, only its wait is cancelled.
      if (!own.delete(begin)) this.#end(share);
      else if (own.size === 0) this.#waiting.delete(share);
    };
  }

  #end(share: string): void {
    const left = (this.#held.get(share) ?? 0) - 1;
    if (left > 0) this.#held.set(share, left);
    else this.#held.delete(share);
    const own = this.#waiting.get(share);
    // Move the caller to the end of the rotation.
    if (own !== undefined && this.#waiting.delete(share)) this.#waiting.set(share, own);
    this.#serve();
  }

  #hasRoom(share: string): boolean {
    const { workers, spareWorkers } = this.#limits;
    const held = [...this.#held.values()].reduce((sum, count) => sum + count, 0);
    return held < workers + (this.#held.has(share) ? 0 : spareWorkers);
  }

  /** Starts waiting work for as long as there is room. Callers with nothing running go first. */
  #serve(): void {
    for (;;) {
      const ready = [...this.#waiting].filter(([share]) => this.#hasRoom(share));
      const [share, own] = ready.find(([it]) => !this.#held.has(it)) ?? ready[0] ?? [];
      const [begin] = own ?? [];
      if (share === undefined || own === undefined || begin === undefined) return;
      own.delete(begin);
      if (own.size === 0) this.#waiting.delete(share);
      this.#held.set(share, (this.#held.get(share) ?? 0) + 1);
      begin();
    }
  }
}
