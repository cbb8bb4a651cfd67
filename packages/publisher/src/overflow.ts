/**
 * A queue of the apps that are waiting for a row in the global index, because their region has reached its limit of
 * rows. The region's heartbeat includes these apps in its app count. The index's servers can thus tell that they lack
 * some apps, and never report a waiting app as absent.
 */
import type { Hlc } from "@patina/base";
import type { PlacementClass } from "./rows.ts";

export interface WaitingApp {
  readonly app: string;
  /** Whether the app is `serving` or on `standby`. */
  readonly class: PlacementClass;
  /** The timestamp of the app's latest change. */
  readonly highWater: Hlc;
}

export class Overflow {
  /** The capacity of this queue, which is separate from the region's limit of rows. */
  readonly #appsMax: number;
  readonly #apps = new Map<string, WaitingApp>();
  /** Whether an app has ever been forgotten because the queue was full. */
  #hasForgotten = false;

  constructor(capacity: number) {
    this.#appsMax = capacity;
  }

  /**
   * The number of waiting apps. Once an app has been forgotten, the result stays above the capacity forever, because
   * the queue cannot tell when the forgotten app stops waiting.
   */
  get size(): number {
    return this.#hasForgotten ? this.#appsMax + 1 : this.#apps.size;
  }

  /** Queues or updates the app, but forgets a new app if the queue is full. Returns false if it was already queued. */
  add(waiting: WaitingApp): boolean {
    const isNew = !this.#apps.has(waiting.app);
    if (isNew && this.#apps.size >= this.#appsMax) this.#hasForgotten = true;
    else this.#apps.set(waiting.app, waiting);
    return isNew;
  }

  /** Returns false if the app was not queued. */
  remove(app: string): boolean {
    return this.#apps.delete(app);
  }

  /** Removes and returns the `count` apps that have waited longest. */
  take(count: number): WaitingApp[] {
    const taken: WaitingApp[] = [];
    for (const waiting of this.#apps.values()) {
      if (taken.length >= count) break;
      taken.push(waiting);
      this.#apps.delete(waiting.app);
    }
    return taken;
  }

  apps(): Iterable<string> {
    return this.#apps.keys();
  }
}
