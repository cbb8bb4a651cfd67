/** An app's list, kept current by a watch, for programs that send requests to its machines. */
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
  /** The last list that an agent has given. It stays while no agent answers, or none can tell where the app runs. */
  readonly endpoints: readonly Endpoint[];
  /**
   * The machine for the next request, by the shares. For a retry, pass those that have failed: it gives another one with a share, and
   * then those of the next regions. Undefined if none is left.
   */
  pick(tried?: readonly Endpoint[]): Endpoint | undefined;
  /** Ends the watch. The last list stays. */
  close(): void;
}

/** What `followApp` returns. `FollowedApp` gains no members, since programs implement it for their tests. */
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

/** Waits for the app's first list, which is empty if it runs nowhere. Until then it throws what `watch` throws. */
export function followApp<Tables extends Schema>(
  patina: Patina<Tables>,
  app: string,
  options?: WatchOptions,
): Promise<LiveApp>;
/** `ReturnType` reads the last signature, and programs give that type to their stand-ins. */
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
  const [picker, age, reader] = [new Picker(), new ListAge(), readerOf(patina)];
  const closing = new LinkedController(reader?.signal, options.signal);
  const { signal } = closing;
  const watching = { ...options, signal, [AGE]: age };
  let [hasList, isComplete] = [false, false];
  /** Only the watch of a stand-in leaves the age to this function. */
  const estimate = new ListAge();
  let onList = (): void => undefined;
  const firstList = new Promise<void>((resolve) => (onList = resolve));
  const keepCurrent = async (): Promise<void> => {
    for (let isReported = false; ; isReported = true) {
      try {
        for await (const placement of patina.watch(app, watching)) {
          if (placement.endpoints === undefined) continue;
          picker.take(placement.endpoints);
          estimate.set(estimatedAgeMs(placement, 0));
          [hasList, isComplete, isReported] = [true, placement.complete === true, false];
          onList();
        }
        return; // Only the watch of a stand-in ends.
      } catch (thrown) {
        if (!hasList || signal.aborted || !(thrown instanceof PatinaError)) throw thrown;
        // Nobody could catch it now, and a refused token may be extended.
        if (reader?.onRetry !== undefined) reader.onRetry(thrown);
        else if (!isReported) warn(thrown);
      }
      await pause(RETRY_MAX_MS, signal);
    }
  };
  const running = keepCurrent().finally(() => closing.release());
  await Promise.race([firstList, running]);
  // A mistake in the program's `onRetry` must not freeze the list in silence.
  void running.catch((thrown: unknown) => {
    if (!signal.aborted) throw thrown;
  });
  return {
    get endpoints() {
      return picker.endpoints;
    },
    get ageMs() {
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
