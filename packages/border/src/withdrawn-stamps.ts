/**
 * Remembers the stamps of removed rows. An app that returns without newer data, as after a change of the schema's definition of
 * an app, must still outrank its own removal.
 */
import type { Hlc } from "@patina/base";

export class WithdrawnStamps {
  readonly #appsMax: number;
  readonly #stamps = new Map<string, Hlc>();

  /** Beyond `appsMax`, the app removed longest ago is forgotten. Then an audit corrects its next row. */
  constructor(appsMax: number) {
    this.#appsMax = appsMax;
  }

  /** A removal with the stamp of the row itself gets the next one in the index (`ObjectWrites` in the store). */
  note(app: string, highWater: Hlc): void {
    this.#stamps.delete(app); // Keeps the map ordered by the last removal.
    this.#stamps.set(app, highWater + 1n);
    const [oldest] = this.#stamps.keys();
    if (this.#stamps.size > this.#appsMax && oldest !== undefined) this.#stamps.delete(oldest);
  }

  /** The stamp for the returning app's row: that of its data, or a later one if the index would drop it. */
  next(app: string, highWater: Hlc): Hlc {
    const removedAt = this.#stamps.get(app);
    this.#stamps.delete(app);
    return removedAt === undefined || highWater > removedAt ? highWater : removedAt + 1n;
  }
}
