/** Decides whose work gets a process next, so that one caller cannot keep the others waiting. */
import { AppError } from "@patina/base";

export interface TurnLimits {
  /** Turns at the same time. */
  readonly workers: number;
  /** Further turns, only for callers that have none. */
  readonly spareWorkers: number;
  /** Waiting work of one caller, and twice as much of all together. More is refused. */
  readonly queriesQueuedMax: number;
}

export class Turns {
  readonly #limits: TurnLimits;
  readonly #held = new Map<string, number>();
  /** By caller. A caller that is served goes to the end. */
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
      if (!own.delete(begin)) this.#end(share);
      else if (own.size === 0) this.#waiting.delete(share);
    };
  }

  #end(share: string): void {
    const left = (this.#held.get(share) ?? 0) - 1;
    if (left > 0) this.#held.set(share, left);
    else this.#held.delete(share);
    const own = this.#waiting.get(share);
    if (own !== undefined && this.#waiting.delete(share)) this.#waiting.set(share, own);
    this.#serve();
  }

  #hasRoom(share: string): boolean {
    const { workers, spareWorkers } = this.#limits;
    const held = [...this.#held.values()].reduce((sum, count) => sum + count, 0);
    return held < workers + (this.#held.has(share) ? 0 : spareWorkers);
  }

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
