/**
 * Remembers the apps that a region cannot publish because it has reached its limit of rows in the global index. The
 * region's heartbeat still counts them. Routers therefore know that their map lacks some of the region's apps, and
 * never report such an app as absent.
 */
import type { Hlc } from "@patina/base";
import type { PlacementClass } from "./rows.js";

export interface WaitingApp {
  readonly app: string;
  readonly class: PlacementClass;
  readonly highWater: Hlc;
}

export class Overflow {
  /** The most waiting apps that are remembered. This is separate from the region's limit of rows. */
  readonly #appsMax: number;
  readonly #apps = new Map<string, WaitingApp>();
  /** Whether an app has ever been left out because `#apps` was full. */
  #hasForgotten = false;

  constructor(appsMax: number) {
    this.#appsMax = appsMax;
  }

  /**
   * The number of waiting apps. There is no way to tell when a forgotten app stops waiting, so once an app has been
   * forgotten, this always reports more than `#appsMax`.
   */
  get size(): number {
    return this.#hasForgotten ? this.#appsMax + 1 : this.#apps.size;
  }

  /** False if the app was here already. */
  add(waiting: WaitingApp): boolean {
    const isNew = !this.#apps.has(waiting.app);
    if (isNew && this.#apps.size >= this.#appsMax) this.#hasForgotten = true;
    else this.#apps.set(waiting.app, waiting);
    return isNew;
  }

  /** False if the app was not here. */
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
