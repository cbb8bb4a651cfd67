/**
 * Remembers the timestamps at which a region's publisher withdrew apps from the global index. In the index, the later
 * timestamp wins, and a row's timestamp normally comes from the app's data. An app can return without newer data, for
 * example after the schema's definition of an app has changed, and its new row must still win against its own removal.
 */
import type { Hlc } from "@patina/base";

export class WithdrawnStamps {
  readonly #appsMax: number;
  readonly #stamps = new Map<string, Hlc>();

  /**
   * Remembers the last `appsMax` removals. If a forgotten app returns, the index may ignore its row until the
   * publisher's regular comparison with the index corrects that.
   */
  constructor(appsMax: number) {
    this.#appsMax = appsMax;
  }

  /** Records the removal of a row whose timestamp was `highWater`. The index dates the removal one tick later. */
  note(app: string, highWater: Hlc): void {
    this.#stamps.delete(app); // Keeps the map ordered by the last removal.
    this.#stamps.set(app, highWater + 1n);
    const [oldest] = this.#stamps.keys();
    if (this.#stamps.size > this.#appsMax && oldest !== undefined) this.#stamps.delete(oldest);
  }

  /** Returns the timestamp for a new row: that of the app's data (`highWater`), but always later than the removal. */
  takeTimestampForNewRow(app: string, highWater: Hlc): Hlc {
    const removedAt = this.#stamps.get(app);
    this.#stamps.delete(app);
    return removedAt === undefined || highWater > removedAt ? highWater : removedAt + 1n;
  }
}
