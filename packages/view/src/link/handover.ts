/**
 * A router (global index server) may learn that a region was restored from a backup before it has fetched the restored
 * machines. For a short handover period, it therefore keeps serving the machines that it had cached. This class
 * remembers when that period began. Each restore increases the region's generation number.
 */
import type { Clock } from "../clock.js";

export class Handover {
  #generation = 0;
  #startMs = -Infinity;

  /** Returns when the latest handover began. The first call with a higher generation begins a new one. */
  startMs(generation: number, clock: Pick<Clock, "monotonicMs">): number {
    if (generation > this.#generation) {
      this.#generation = generation;
      this.#startMs = clock.monotonicMs();
    }
    return this.#startMs;
  }
}
