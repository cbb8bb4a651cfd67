/**
 * Throttles the updates that an agent sends about a costly app. After an update that took 50 ms of work, the app cools
 * down for 200 ms, and its changes are held until then, unless a subscriber demands them earlier. A large app that
 * changes constantly thus slows only itself.
 */
import type { Clock } from "../clock.js";

const COOLDOWN_FACTOR = 4;
/** A shorter cooldown is skipped, because the feed pauses between its rounds of updates anyway. */
const COOLDOWN_MIN_MS = 20;
/** On an overloaded host all work is slow, so only an app that is really large gets a cooldown of seconds. */
const COOLDOWN_MAX_MS = { usual: 400, large: 4000 };
const LARGE_MACHINES = 5000;

/** The app's size in each format in which it is sent. */
type AppSizes = readonly { readonly machines: number }[];

export class Cooldowns {
  /** Each app that is cooling down, with the time of its first held change, or undefined if it has not changed. */
  readonly heldSinceByApp = new Map<string, number | undefined>();
  readonly #clock: Clock;
  readonly #releaseChange: (app: string, heldSinceMs: number) => void;

  constructor(clock: Clock, releaseChange: (app: string, heldSinceMs: number) => void) {
    this.#clock = clock;
    this.#releaseChange = releaseChange;
  }

  has(app: string): boolean {
    return this.heldSinceByApp.has(app);
  }

  /** Call it after each update of an app. It starts a cooldown if the update was costly. */
  noteUpdate(app: string, workMs: number, sizes: AppSizes): void {
    if (this.has(app)) {
      // A subscriber has demanded the held change early. The cooldown continues with its original timer.
      this.heldSinceByApp.set(app, undefined);
      return;
    }
    const cooldownMs = cooldownAfter(workMs, sizes);
    if (cooldownMs < COOLDOWN_MIN_MS) return;
    this.heldSinceByApp.set(app, undefined);
    this.#clock.after(cooldownMs, () => this.#end(app));
  }

  /** Call it when an app changes during its cooldown. */
  holdChange(app: string): void {
    const firstChangeMs = this.heldSinceByApp.get(app) ?? this.#clock.monotonicMs();
    this.heldSinceByApp.set(app, firstChangeMs);
  }

  #end(app: string): void {
    const heldSinceMs = this.heldSinceByApp.get(app);
    this.heldSinceByApp.delete(app);
    if (heldSinceMs !== undefined) this.#releaseChange(app, heldSinceMs);
  }

  clear(): void {
    this.heldSinceByApp.clear();
  }
}

function cooldownAfter(workMs: number, sizes: AppSizes): number {
  const size = sizes.some(({ machines }) => machines >= LARGE_MACHINES) ? "large" : "usual";
  return Math.min(COOLDOWN_MAX_MS[size], workMs * COOLDOWN_FACTOR);
}
