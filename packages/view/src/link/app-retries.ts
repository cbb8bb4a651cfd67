/**
 * When this agent subscribes to an app at another agent, the reply may be a failure, for example because the other
 * agent has too many subscriptions. That agent will not send the app by itself once it has room, so this class requests
 * the app again after 1, 2, 4, 8 and then every 16 seconds.
 */
const RETRY_MIN_MS = 1000;
const RETRY_MAX_MS = 16_000;

export class AppRetries {
  readonly #pauses = new Map<string, { readonly sinceMs: number; readonly pauseMs: number }>();
  readonly #request: (app: string) => void;

  constructor(request: (app: string) => void) {
    this.#request = request;
  }

  /** An app that is already being retried keeps its present pause. */
  add(app: string, nowMs: number): void {
    if (!this.#pauses.has(app)) this.#pauses.set(app, { sinceMs: nowMs, pauseMs: RETRY_MIN_MS });
  }

  delete(app: string): void {
    this.#pauses.delete(app);
  }

  requestDue(nowMs: number): void {
    for (const [app, { sinceMs, pauseMs }] of this.#pauses) {
      if (nowMs < sinceMs + pauseMs) continue;
      this.#pauses.set(app, { sinceMs: nowMs, pauseMs: Math.min(RETRY_MAX_MS, 2 * pauseMs) });
      this.#request(app);
    }
  }
}
