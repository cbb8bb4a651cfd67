/** Deadlines of requests. */

/**
 * Like `AbortSignal.timeout`, but safe to pass to `AbortSignal.any`. That holds its signals weakly, so a garbage collection would
 * remove the timeout. Here the timer holds the signal.
 */
export function deadlineSignal(afterMs: number): AbortSignal {
  const late = new AbortController();
  setTimeout(() => late.abort(new DOMException(`timeout after ${afterMs} ms`, "TimeoutError")), afterMs).unref();
  return late.signal;
}
