/**
 * One agent may push app updates to thousands of subscribing agents. This scheduler serves them in turns, within short
 * time slices, so that none blocks the others or the event loop. Changes get most of the turns, so that the initial
 * loads of many reconnecting subscribers hardly delay updates.
 */
import type { Clock } from "../clock.ts";

/** An `urgent` turn is for changes and first lookups, and a `bulk` turn is for initial loads and long messages. */
export type TurnKind = "urgent" | "bulk";

export interface TurnTaker {
  /** Does a little of its work, and asks for another turn if more is left. */
  takeTurn(kind: TurnKind): void;
}

export const SLICE_MS = 5;
/** One in this many turns is reserved for bulk work, so that a stream of urgent work cannot starve it. */
const LOADING_EVERY_TURNS = 8;

export class Turns {
  readonly #clock: Clock;
  readonly #urgent = new Set<TurnTaker>();
  readonly #bulk = new Set<TurnTaker>();
  #isScheduled = false;
  #turnCount = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  requestTurn(taker: TurnTaker, kind: TurnKind): void {
    const queue = kind === "urgent" ? this.#urgent : this.#bulk;
    queue.add(taker);
    if (!this.#isScheduled) this.#clock.after(0, () => this.#run());
    this.#isScheduled = true;
  }

  leave(taker: TurnTaker): void {
    for (const queue of [this.#urgent, this.#bulk]) queue.delete(taker);
  }

  #run(): void {
    const endMs = this.#clock.monotonicMs() + SLICE_MS;
    try {
      while (this.#takeOne() && this.#clock.monotonicMs() < endMs);
    } finally {
      this.#isScheduled = this.#urgent.size + this.#bulk.size > 0;
      if (this.#isScheduled) this.#clock.after(0, () => this.#run());
    }
  }

  #takeOne(): boolean {
    const isBulkDue = ++this.#turnCount % LOADING_EVERY_TURNS === 0 && this.#bulk.size > 0;
    const queue = this.#urgent.size > 0 && !isBulkDue ? this.#urgent : this.#bulk;
    const [taker] = queue;
    if (taker === undefined) return false;
    queue.delete(taker);
    taker.takeTurn(queue === this.#urgent ? "urgent" : "bulk");
    return true;
  }
}
