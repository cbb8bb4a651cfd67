/**
 * Remembers the changes that this member has recently relayed to other members, so that it forwards each only once.
 * When the cache is full, it forgets the oldest entry.
 */
import type { Change } from "@patina/base";

export class SeenCache {
  readonly #max: number;
  readonly #seen = new Set<string>();

  constructor(max: number) {
    this.#max = max;
  }

  /** Returns the changes not seen before, and marks them as seen. */
  takeNew(changes: readonly Change[]): Change[] {
    return changes.filter(({ origin, version }) => {
      const id = `${origin}:${version}`;
      if (this.#seen.has(id)) return false;
      this.#seen.add(id);
      if (this.#seen.size > this.#max) {
        const [oldest = id] = this.#seen;
        this.#seen.delete(oldest);
      }
      return true;
    });
  }
}
