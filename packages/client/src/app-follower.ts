/**
 * The background loop of `followApp`: it watches an app, and gives each new endpoint list to a load balancer
 * (`Picker`). Until the first list arrives, an error of the watch ends the loop, and `followApp` throws it. After that,
 * nobody could catch the error, so it is reported and the watch is restarted. Even a rejected token may be extended
 * later.
 */
import { estimatedAgeMs, ListAge } from "./list-age.js";
import type { Patina, Schema } from "./patina.js";
import { PatinaError } from "./patina-error.js";
import { Picker } from "./picking.js";
import type { Placement } from "./placement.js";
import { RETRY_MAX_MS } from "./reconnects.js";
import type { WatchOptions } from "./resolving.js";
import { pause } from "./signals.js";
import type { Follower } from "./streams.js";
import { warnOfRetries } from "./warnings.js";
import { AGE } from "./watching.js";

export class AppFollower {
  readonly picker = new Picker();
  readonly firstList: Promise<void>;
  /** Whether every region contributed to the latest list. */
  isComplete = false;
  readonly #clientSettings: Follower | undefined;
  /** The watch gets this under the option `AGE`, and keeps it up to date. Until then, the age is infinite. */
  readonly #reportedAge = new ListAge();
  /** A fallback for the `watch` of a user's test double, which ignores that option. */
  readonly #estimatedAge = new ListAge();
  #phase: "awaiting-first-list" | "following" | "failing" = "awaiting-first-list";
  #resolveFirstList = (): void => undefined;

  constructor(clientSettings: Follower | undefined) {
    this.#clientSettings = clientSettings;
    this.firstList = new Promise((resolve) => (this.#resolveFirstList = resolve));
  }

  /** The most by which the list can be out of date. */
  get ageMs(): number {
    return Number.isFinite(this.#reportedAge.ms) ? this.#reportedAge.ms : this.#estimatedAge.ms;
  }

  async run(patina: Pick<Patina<Schema>, "watch">, app: string, options: WatchOptions): Promise<void> {
    const watchOptions = { ...options, [AGE]: this.#reportedAge };
    for (;;) {
      try {
        for await (const placement of patina.watch(app, watchOptions)) this.#update(placement);
        return; // A real watch never finishes, but a test double's may.
      } catch (thrown) {
        const mayRestart = this.#phase !== "awaiting-first-list" && options.signal?.aborted !== true;
        if (!mayRestart || !(thrown instanceof PatinaError)) throw thrown;
        this.#report(thrown);
      }
      await pause(RETRY_MAX_MS, options.signal);
    }
  }

  #update(placement: Placement): void {
    if (placement.endpoints === undefined) return;
    this.picker.take(placement.endpoints);
    this.#estimatedAge.set(estimatedAgeMs(placement, 0));
    this.isComplete = placement.complete === true;
    this.#phase = "following";
    this.#resolveFirstList();
  }

  /** Passes every error to the user's `onRetry`. Without one, it warns once per outage. */
  #report(error: PatinaError): void {
    if (this.#clientSettings?.onRetry !== undefined) this.#clientSettings.onRetry(error);
    else if (this.#phase !== "failing") warnOfRetries(error);
    this.#phase = "failing";
  }
}
