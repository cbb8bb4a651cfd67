/** The apps that have changed lately. A reader that comes from another agent requests them first, since only they can differ. */
import type { Clock } from "../clock.js";

/** Longer than a reader needs to leave a silent agent. Of more apps, those that changed longest ago wait for their turn. */
const KEEP_MS = 5000;
const APPS_MAX = 1000;

export class RecentChanges {
  readonly #clock: Clock;
  /** The oldest first. */
  readonly #changedMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  note(app: string): void {
    this.#changedMs.delete(app);
    this.#changedMs.set(app, this.#clock.monotonicMs());
    // Half at once, since finding the first key of a map gets slow after many deletions.
    if (this.#changedMs.size > 2 * APPS_MAX)
      for (const old of [...this.#changedMs.keys()].slice(0, APPS_MAX)) this.#changedMs.delete(old);
  }

  apps(): string[] {
    const fromMs = this.#clock.monotonicMs() - KEEP_MS;
    return [...this.#changedMs].flatMap(([app, atMs]) => (atMs >= fromMs ? [app] : [])).slice(-APPS_MAX);
  }
}
