/** Events queued for one watcher. If it is too slow, they are replaced by a notice and a snapshot. */
import type { WatchConfig, WatchEvent } from "./app-watch.js";

export class WatcherQueue {
  readonly #queueMax: number;
  #events: WatchEvent[] = [];
  #lagged = 0;

  constructor({ queueMax }: WatchConfig) {
    this.#queueMax = queueMax;
  }

  push(...events: readonly WatchEvent[]): void {
    if (this.#lagged > 0 || this.#events.length + events.length > this.#queueMax) {
      this.#lagged += this.#events.length + events.length;
      this.#events = [];
    } else this.#events.push(...events);
  }

  /** Removes and returns everything that is to be sent now. */
  take(snapshot: () => WatchEvent): readonly WatchEvent[] {
    const events = this.#lagged > 0 ? [{ lagged: this.#lagged }, snapshot()] : this.#events;
    this.#events = [];
    this.#lagged = 0;
    return events;
  }

  get isEmpty(): boolean {
    return this.#events.length === 0 && this.#lagged === 0;
  }
}
