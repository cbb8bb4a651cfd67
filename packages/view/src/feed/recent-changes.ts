/**
 * Remembers which apps have changed in the last few seconds. A subscriber that switches to this agent has to fetch all
 * its apps again. It requests these apps first, because only they can differ from what it already has.
 */
import type { Clock } from "../clock.js";

/** This is longer than a subscriber needs to switch away from an unresponsive agent. */
const KEEP_MS = 5000;
/** If more apps have changed, only the most recent ones are reported, and the others wait for their normal turn. */
const APPS_MAX = 1000;

export class RecentChanges {
  readonly #clock: Clock;
  /** The time of each app's last change, with the oldest first. */
  readonly #changedMs = new Map<string, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  note(app: string): void {
    this.#changedMs.delete(app);
    this.#changedMs.set(app, this.#clock.monotonicMs());
    // Delete half of the entries at once, because finding a map's first key gets slow after many deletions.
    if (this.#changedMs.size > 2 * APPS_MAX)
      for (const old of [...this.#changedMs.keys()].slice(0, APPS_MAX)) this.#changedMs.delete(old);
  }

  apps(): string[] {
    const fromMs = this.#clock.monotonicMs() - KEEP_MS;
    return [...this.#changedMs].flatMap(([app, atMs]) => (atMs >= fromMs ? [app] : [])).slice(-APPS_MAX);
  }
}
