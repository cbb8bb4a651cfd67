/**
 * `followApp` provides client-side load balancing for applications that send requests to an app's machines. It keeps
 * the app's endpoint list up to date through a watch in the background, so that `pick` can choose a machine for each
 * request without contacting an agent.
 */
import { AppFollower } from "./app-follower.js";
import { type Patina, readerOf, type Schema } from "./patina.js";
import type { Endpoint } from "./placement.js";
import type { WatchOptions } from "./resolving.js";
import { LinkedController } from "./signals.js";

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
  // A user's test double of the client has no settings.
  const clientSettings = readerOf(patina);
  const closing = new LinkedController(clientSettings?.signal, options.signal);
  const { signal } = closing;
  const follower = new AppFollower(clientSettings);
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
