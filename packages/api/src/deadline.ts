/** Creates the abort signal with which an outgoing request times out. */

/**
 * Like `AbortSignal.timeout`, but safe to pass to `AbortSignal.any`. `any` holds its signals only weakly, so a garbage
 * collection could remove the timeout, and the request would hang. Here, the timer keeps the signal alive.
 */
export function deadlineSignal(afterMs: number): AbortSignal {
  const controller = new AbortController();
  setTimeout(() => controller.abort(new DOMException(`timeout after ${afterMs} ms`, "TimeoutError")), afterMs).unref();
  return controller.signal;
}
