/**
 * Runs a task once, at the earliest of the deadlines that have been requested. For example, if a run is due in 30 s, a
 * request for 500 ms brings it forward, and a request for 60 s changes nothing. It does not keep the process alive.
 */

export class DeadlineTimer {
  readonly #task: () => void;
  #scheduled: { readonly dueMs: number; readonly timer: NodeJS.Timeout } | undefined;
  #isClosed = false;

  constructor(task: () => void) {
    this.#task = task;
  }

  runWithin(delayMs: number, nowMs: number): void {
    if (this.#isClosed) return;
    const dueMs = nowMs + delayMs;
    if (this.#scheduled !== undefined && this.#scheduled.dueMs <= dueMs) return;
    clearTimeout(this.#scheduled?.timer);
    const timer = setTimeout(() => {
      this.#scheduled = undefined;
      this.#task();
    }, delayMs).unref();
    this.#scheduled = { dueMs, timer };
  }

  close(): void {
    clearTimeout(this.#scheduled?.timer);
    this.#isClosed = true;
  }
}
