/**
 * Holds a request while the cached snapshot of its app is pending, which means that a region has yet to send the app.
 * The app is read again after each change, and when the snapshot expires, which is when the cache gives up on a region.
 */
import type { AppSnapshot } from "./app-snapshot.ts";
import type { Cancel, Clock } from "./clock.ts";

interface WaitingRequest {
  readonly clock: Clock;
  /** Stops counting this request towards the limit on waiting requests. */
  readonly releaseSlot: () => void;
  /** Calls the listener when the app changes, until the returned function is called. */
  readonly watchApp: (listener: () => void) => () => void;
  readonly readApp: () => AppSnapshot;
  /** Whether the agent has stopped. It has disconnected the client, and its database may be closed. */
  readonly isClosed: () => boolean;
  /** Receives the first snapshot that is neither pending nor unsettled. */
  readonly done: (snapshot: AppSnapshot) => void;
}

export function waitWhilePending(first: AppSnapshot, request: WaitingRequest): void {
  const { clock, releaseSlot, watchApp, readApp, isClosed, done } = request;
  let cancelTimer: Cancel | undefined;
  // A listener must not read the app synchronously, because the change may be only half applied.
  const stopWatching = watchApp(() => checkAfter(0));
  checkAtExpiry(first);

  function checkAtExpiry({ expiresAtMs }: AppSnapshot): void {
    checkAfter(Math.max(1, expiresAtMs - clock.monotonicMs()));
  }

  function checkAfter(delayMs: number): void {
    cancelTimer?.();
    cancelTimer = clock.after(delayMs, check);
  }

  function check(): void {
    if (isClosed()) return;
    const snapshot = readApp();
    if (snapshot.isPending || snapshot.isUnsettled) return checkAtExpiry(snapshot);
    releaseSlot();
    stopWatching();
    done(snapshot);
  }
}
