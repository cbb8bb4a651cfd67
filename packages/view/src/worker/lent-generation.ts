/**
 * Keeps a left-behind worker from returning to reverted lists. An agent that has yet to notice a restore considers
 * itself current, so the worker's link would otherwise prefer it to a stale peer that has the restored data.
 */

/** How long an earlier generation is refused while no peer of the later one responds. This covers their restarts. */
const REFUSED_MS = 30_000;

export class LentGeneration {
  readonly #ownGeneration: number;
  #latest = 0;
  /** When a peer was first refused, unless the latest generation has been heard from since then. */
  #refusedSinceMs: number | undefined;

  constructor(ownGeneration: number) {
    this.#ownGeneration = ownGeneration;
  }

  /** The latest generation of which a lender has sent a list. A router's status does not state it. */
  get latest(): number {
    return this.#latest;
  }

  /** Notes a list that has arrived, and returns why it must not be served, if there is a reason. */
  judgeList(generation: number): string | undefined {
    const refusal = this.#refusalOf(generation);
    if (refusal !== undefined) return refusal;
    this.#latest = Math.max(this.#latest, generation);
    this.#refusedSinceMs = undefined;
    return undefined;
  }

  /** Notes a peer's response, and returns why its generation must not lend, if there is a reason. */
  judgePeer(generation: number, couldLend: boolean, nowMs: number): string | undefined {
    const refusal = this.#refusalOf(generation);
    if (refusal === undefined) this.#refusedSinceMs = undefined;
    if (refusal === undefined || !couldLend) return refusal;
    this.#refusedSinceMs ??= nowMs;
    if (nowMs - this.#refusedSinceMs < REFUSED_MS) return refusal;
    // The later generation was lost with its disks and its store, and the region has started again from an earlier one.
    this.#latest = generation;
    this.#refusedSinceMs = undefined;
    return undefined;
  }

  #refusalOf(generation: number): string | undefined {
    const isReplaced = generation < this.#latest && this.#latest > this.#ownGeneration;
    return isReplaced ? `generation ${this.#latest} has replaced generation ${generation}` : undefined;
  }
}
