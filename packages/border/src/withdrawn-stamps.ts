/**
 * Remembers the timestamps at which a region's publisher withdrew apps from the global index. In the index, the later
 * timestamp wins, and a row's timestamp normally comes from the app's data. An app can return without newer data, for
 * example after the schema's definition of an app has changed, and its new row must still win against its own removal.
 */
import type { Hlc } from "@patina/base";

export class WithdrawnStamps {
  readonly #appsMax: number;
  readonly #stamps = new Map<string, Hlc>();

  /** Beyond `appsMax`, the app removed longest ago is forgotten. Then an audit corrects its next row. */
  constructor(appsMax: number) {
    this.#appsMax = appsMax;
  }

  /**
   * Records a removal. The index gives a removal one tick more than the row's own timestamp (see the database's
   * `ObjectWrites`).
   */
  note(app: string, highWater: Hlc): void {
    this.#stamps.delete(app); // Keeps the map ordered by the last removal.
    this.#stamps.set(app, highWater + 1n);
    const [oldest] = this.#stamps.keys();
    if (this.#stamps.size > this.#appsMax && oldest !== undefined) this.#stamps.delete(oldest);
  }

  /**
   * The timestamp for a returning app's row: that of its data, or a later one if that would lose against the removal.
   */
  next(app: string, highWater: Hlc): Hlc {
    const removedAt = this.#stamps.get(app);
    this.#stamps.delete(app);
    return removedAt === undefined || highWater > removedAt ? highWater : removedAt + 1n;
  }
}
