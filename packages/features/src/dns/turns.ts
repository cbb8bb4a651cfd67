/**
 * Orders the endpoints of answers. Clients often use the first address only, so the first place goes to each machine in
 * turn: by chance alone, some of 40 machines would often miss it in 200 answers. All other places are random.
 */
import type { Rng } from "@patina/base";

/** Series of answers whose turns are remembered. Beyond that, the oldest begins again. */
const SERIES_MAX = 10_000;

export class Turns {
  readonly #rng: Pick<Rng, "shuffle" | "below">;
  /** By series, the number of its next answer. */
  readonly #next = new Map<string, number>();

  constructor(rng: Pick<Rng, "shuffle" | "below">) {
    this.#rng = rng;
  }

  /** The order of the next answer in a series. Lists have to come in the same order each time. */
  of(series: string): Pick<Rng, "shuffle"> {
    // Routers begin at different machines.
    const turn = this.#next.get(series) ?? this.#rng.below(1 << 16);
    const [oldest] = this.#next.keys();
    if (this.#next.size >= SERIES_MAX && !this.#next.has(series) && oldest !== undefined) this.#next.delete(oldest);
    this.#next.set(series, turn + 1);
    return {
      shuffle: (items) => {
        const first = turn % Math.max(1, items.length);
        return [...items.slice(first, first + 1), ...this.#rng.shuffle(items.toSpliced(first, 1))];
      },
    };
  }
}
