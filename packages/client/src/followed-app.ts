/**
 * `followApp` provides client-side load balancing for applications that send requests to an app's machines. It keeps
 * the app's endpoint list up to date through a watch in the background, so that `pick` can choose a machine for each
 * request without contacting an agent.
 */
import { estimatedAgeMs, ListAge } from "./list-age.js";
import { type Patina, readerOf, type Schema } from "./patina.js";
import { PatinaError } from "./patina-error.js";
import { Picker } from "./picking.js";
import type { Endpoint } from "./placement.js";
import type { WatchOptions } from "./resolving.js";
import { LinkedController } from "./signals.js";
import { pause, RETRY_MAX_MS, warn } from "./streams.js";
import { AGE } from "./watching.js";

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
   * Reports that a machine has failed, for example by refusing a connection. For the next ten seconds, `pick` gives its traffic to the
   * other machines of its region, if there are any.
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
  const picker = new Picker();
  const age = new ListAge();
  // The client's internal settings, which a test double does not have.
  const reader = readerOf(patina);
  const closing = new LinkedController(reader?.signal, options.signal);
  const { signal } = closing;
  // The watch keeps `age` up to date.
  const watchOptions = { ...options, signal, [AGE]: age };
  let hasList = false;
  let isComplete = false;
  /** A fallback for a test double's `watch`, which does not update `age`. */
  const estimate = new ListAge();
  let onList = (): void => undefined;
  const firstList = new Promise<void>((resolve) => (onList = resolve));
  const keepCurrent = async (): Promise<void> => {
    // `isReported` limits the warnings to one per outage. Each failure sets it, and each new list clears it.
    for (let isReported = false; ; isReported = true) {
      try {
        for await (const placement of patina.watch(app, watchOptions)) {
          if (placement.endpoints === undefined) continue;
          picker.take(placement.endpoints);
          estimate.set(estimatedAgeMs(placement, 0));
          hasList = true;
          isComplete = placement.complete === true;
          isReported = false;
          onList();
        }
        return; // A real watch never finishes, but a test double's may.
      } catch (thrown) {
        if (!hasList || signal.aborted || !(thrown instanceof PatinaError)) throw thrown;
        // Report the error and retry. `followApp` has returned, so nobody could catch it, and even a rejected token may
        // be extended later.
        if (reader?.onRetry !== undefined) reader.onRetry(thrown);
        else if (!isReported) warn(thrown);
      }
      await pause(RETRY_MAX_MS, signal);
    }
  };
  const running = keepCurrent().finally(() => closing.release());
  await Promise.race([firstList, running]);
  // Let other errors, such as a bug in the user's `onRetry`, become unhandled rejections. Otherwise the list would
  // freeze unnoticed.
  void running.catch((thrown: unknown) => {
    if (!signal.aborted) throw thrown;
  });
  return {
    get endpoints() {
      return picker.endpoints;
    },
    get ageMs() {
      // `age` is infinite until a watch has set it.
      return Number.isFinite(age.ms) ? age.ms : estimate.ms;
    },
    get complete() {
      return isComplete;
    },
    pick: (tried = []) => picker.pick(tried),
    reportFailure: (machine) => picker.reportFailure(machine),
    close: () => closing.abort(),
  };
}
