/**
 * Two records that the API's access guard keeps about callers without permission. `FailureLimiter` counts the rejected
 * requests of each address, so that the guard can rate-limit them. `UnfitCallers` lists the callers that are admitted
 * under `api.access = "report"` but that `enforce` would reject, so that an operator can fix them before enforcing
 * access.
 */
import type { RouteRight } from "../rights.ts";

/**
 * The most failures per address and minute; further failures get status 429. Tokens cannot be guessed, so the limit
 * only keeps a broken client from flooding the log and wasting processor time.
 */
const FAILURES_MAX = 1000;
const WINDOW_MS = 60_000;
/** The most addresses whose failures are counted. Beyond this, the oldest counts are forgotten. */
const ADDRESSES_MAX = 10_000;
/** The most callers that are listed. The requests of further callers are only counted. */
const LISTED_MAX = 1000;

export class FailureLimiter {
  readonly #counts = new Map<string, { readonly sinceMs: number; readonly failures: number }>();

  /** Counts a failure. Returns how long the address has to wait, in ms, if it had too many. */
  recordFailure(address: string, nowMs: number): number | undefined {
    const previous = this.#counts.get(address);
    const isRecent = previous !== undefined && nowMs - previous.sinceMs < WINDOW_MS;
    const updated = isRecent ? { ...previous, failures: previous.failures + 1 } : { sinceMs: nowMs, failures: 1 };
    this.#counts.delete(address); // Keeps the map ordered by the last failure.
    this.#counts.set(address, updated);
    const [oldest] = this.#counts.keys();
    if (this.#counts.size > ADDRESSES_MAX && oldest !== undefined) this.#counts.delete(oldest);
    return updated.failures > FAILURES_MAX ? updated.sinceMs + WINDOW_MS - nowMs : undefined;
  }
}

/** A caller that was admitted although it lacks the required permission (`right`). */
export interface UnfitCaller {
  readonly from: string;
  /** Undefined without a valid credential. */
  readonly name: string | undefined;
  readonly right: RouteRight;
  readonly problem: string;
  /** The last request: method and route. */
  readonly route: string;
  readonly requests: number;
  /** The time of the last request, in Unix milliseconds. */
  readonly lastMs: number;
}

export class UnfitCallers {
  readonly #callers = new Map<string, UnfitCaller>();
  /** The number of requests from callers that did not fit into the list. */
  leftOut = 0;

  /** Records a request. Returns true if it has added a new caller to the list. */
  note(caller: Omit<UnfitCaller, "requests">): boolean {
    const { from, name = "", right, problem } = caller;
    const key = [from, name, right, problem].join("\0");
    const previous = this.#callers.get(key);
    if (previous === undefined && this.#callers.size >= LISTED_MAX) {
      this.leftOut++;
      return false;
    }
    this.#callers.set(key, { ...caller, requests: (previous?.requests ?? 0) + 1 });
    return previous === undefined;
  }

  /** Lists the callers, most recent request first. */
  list(): readonly UnfitCaller[] {
    return [...this.#callers.values()].toSorted((a, b) => b.lastMs - a.lastMs);
  }
}
