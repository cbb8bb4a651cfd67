/**
 * Limits how long users' SQL can block the main thread. Several transactions share one commit, so they also share one
 * time budget. For example, if the first transaction takes 1.5 of the 2 seconds, the others have half a second left.
 */
import { monotonicMs } from "@patina/system";

/** The budget of one commit. Transactions that exceed it are rolled back, and run in a child process instead. */
const COUNTED_MS = 2000;

/** Returns a function that tells whether the current commit is out of time. A commit's first call starts the timer. */
export function commitDeadline(): () => boolean {
  let beganMs: number | undefined;
  return () => {
    if (beganMs !== undefined) return monotonicMs() - beganMs > COUNTED_MS;
    beganMs = monotonicMs();
    // A commit is synchronous, so this microtask runs after it has finished, and resets the timer for the next commit.
    queueMicrotask(() => (beganMs = undefined));
    return false;
  };
}
