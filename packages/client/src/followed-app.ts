/**
 * `followApp` provides client-side load balancing for applications that send requests to an app's machines. It keeps
 * the app's endpoint list up to date through a watch in the background, so that `pick` can choose a machine for each
 * request without contacting an agent.
 */
import type { ClientSettings } from "./calls.ts";
import { estimatedAgeMs, ListAge } from "./list-age.ts";
import { type Patina, type Schema, settingsOf } from "./patina.ts";
import { PatinaError } from "./patina-error.ts";
import { Picker } from "./picking.ts";
import type { Endpoint, Placement } from "./placement.ts";
import type { WatchOptions } from "./resolving.ts";
import { LinkedController, pause } from "./signals.ts";
import { RETRY_MAX_MS } from "./streams.ts";
import { warnOfRetries } from "./warnings.ts";
import { AGE } from "./watching.ts";

export interface FollowedApp {
  /** The latest endpoint list. It is kept while no agent is reachable, or none can tell where the app runs. */
  readonly endpoints: readonly Endpoint[];
  /**
   * Chooses the machine for the next request, according to each machine's share of the traffic. For a retry, pass the
   * machines that have failed. It then returns another machine that has a share, and after those the machines of the
   * next regions. Undefined if none is left.
   */
  pick(tried?: readonly Endpoint[]): Endpoint | undefined;
  /** Stops the watch. The last endpoint list remains available. */
  close(): void;
}

/**
 * What `followApp` returns. New members are added here, because adding them to `FollowedApp` would break users' test
 * doubles.
 */
export interface LiveApp extends FollowedApp {
  /** The list has every change that is older than this. It keeps growing while no agent confirms the list. */
  readonly ageMs: number;
  /** False if a region did not answer when the list was made, and may have more machines. */
  readonly complete: boolean;
  /**
   * Reports that a machine has failed, for example by refusing a connection. For the next ten seconds, `pick` gives
   * its traffic to the other machines of its region, if there are any.
   */
  reportFailure(machine: Endpoint): void;
}

/**
 * Starts following an app, and waits for its first endpoint list, which is empty if the app runs nowhere. Until then,
 * it throws the errors of `watch`.
 */
export function followApp<Tables extends Schema>(
  patina: Patina<Tables>,
  app: string,
  options?: WatchOptions,
): Promise<LiveApp>;
/**
 * This overload exists because `ReturnType` uses the last signature, and users give that type to their test doubles.
 */
export function followApp<Tables extends Schema>(
  patina: Patina<Tables>,
  app: string,
  options?: WatchOptions,
): Promise<FollowedApp>;
export async function followApp<Tables extends Schema>(
  patina: Patina<Tables>,
  app: string,
  options: WatchOptions = {},
): Promise<LiveApp> {
  const settings = settingsOf(patina);
  const closing = new LinkedController(settings?.signal, options.signal);
  const { signal } = closing;
  const follower = new AppFollower(settings);
  const { picker } = follower;
  const running = follower.run(patina, app, { ...options, signal }).finally(() => closing.release());
  await Promise.race([follower.firstList, running]);
  // Let later errors, such as a bug in the user's `onRetry`, become unhandled rejections. Otherwise the list would
  // freeze unnoticed.
  void running.catch((thrown: unknown) => {
    if (!signal.aborted) throw thrown;
  });
  return {
    get endpoints() {
      return picker.endpoints;
    },
    get ageMs() {
      return follower.ageMs;
    },
    get complete() {
      return follower.isComplete;
    },
    pick: (tried = []) => picker.pick(tried),
    reportFailure: (machine) => picker.reportFailure(machine),
    close: () => closing.abort(),
  };
}

/**
 * The background loop of `followApp`. Until the first list arrives, an error of the watch ends the loop, and
 * `followApp` throws it. After that, nobody could catch the error, so it is reported and the watch is restarted. Even a
 * rejected token may be extended later.
 */
class AppFollower {
  readonly picker = new Picker();
  readonly firstList: Promise<void>;
  /** Whether every region contributed to the latest list. */
  isComplete = false;
  readonly #settings: ClientSettings | undefined;
  /** The watch gets this under the option `AGE`, and keeps it up to date. Until then, the age is infinite. */
  readonly #reportedAge = new ListAge();
  /** A fallback for the `watch` of a user's test double, which ignores that option. */
  readonly #estimatedAge = new ListAge();
  #phase: "awaiting-first-list" | "following" | "failing" = "awaiting-first-list";
  #resolveFirstList = (): void => undefined;

  constructor(settings: ClientSettings | undefined) {
    this.#settings = settings;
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
    if (this.#settings?.onRetry !== undefined) this.#settings.onRetry(error);
    else if (this.#phase !== "failing") warnOfRetries(error);
    this.#phase = "failing";
  }
}
