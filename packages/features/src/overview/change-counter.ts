/**
 * Counts the rows that changed in each second of the last two minutes, for the chart in the dashboard's region view.
 * Rows of Patina's internal tables are not counted.
 */
import type { Daemon } from "@patina/daemon";
import { systemNow } from "@patina/system";

const SECONDS_KEPT = 120;

export class ChangeCounter {
  /** The number of changed rows in each recent second. */
  readonly #changes = new Map<number, number>();
  readonly #firstSecond = currentSecond();

  constructor(daemon: Daemon) {
    daemon.onEvent((event) => {
      if (event.kind !== "changed") return;
      const now = currentSecond();
      // The first change of each second discards the counts that have become too old.
      if (!this.#changes.has(now))
        for (const old of this.#changes.keys()) if (old < now - SECONDS_KEPT) this.#changes.delete(old);
      const userRows = event.rows.filter(({ table }) => !table.startsWith("_patina")).length;
      this.#changes.set(now, (this.#changes.get(now) ?? 0) + userRows);
    });
  }

  /** Returns one count for each completed second, oldest first. */
  perSecond(): number[] {
    const length = Math.min(SECONDS_KEPT, currentSecond() - this.#firstSecond);
    return Array.from({ length }, (_, at) => this.#changes.get(currentSecond() - length + at) ?? 0);
  }
}

function currentSecond(): number {
  return Math.floor(systemNow().monotonicMs / 1000);
}
