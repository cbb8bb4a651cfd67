/**
 * Caches the latest result of a slow request that many callers need, such as a region's health report. At most one
 * request runs at a time, and it is repeated no more often than a given interval. Callers wait only briefly for a fresh
 * result and otherwise use the previous one, so an unreachable region cannot hold up the dashboard.
 */
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "@patina/base";
import { monotonicMs } from "@patina/system";

/**
 * A failure that is older than this when the next request starts is forgotten, as it says nothing about the present.
 */
const FAILURE_KEPT_MS = 5000;

export class CachedRequest<T> {
  /** The last successful result. It is kept when a later request fails. */
  last: { readonly value: T; readonly atMs: number; readonly tookMs: number } | undefined;
  /** Why the last request failed, or null if it did not. */
  failure: string | null = null;
  readonly #ask: () => Promise<T>;
  readonly #everyMs: number;
  readonly #nowMs: () => number;
  #requestStartedMs = -Infinity;
  #failedMs = -Infinity;
  #running: Promise<void> | undefined;

  constructor(ask: () => Promise<T>, everyMs: number, nowMs = monotonicMs) {
    this.#nowMs = nowMs;
    this.#ask = ask;
    this.#everyMs = everyMs;
  }

  /** The age of the last successful result, or Infinity if there is none. */
  get ageMs(): number {
    return this.#nowMs() - (this.last?.atMs ?? -Infinity);
  }

  /** How long the current request has been running, or 0 if there is none. */
  get pendingMs(): number {
    return this.#running === undefined ? 0 : this.#nowMs() - this.#requestStartedMs;
  }

  /** Starts a request if one is due, and waits until it finishes or has been running for `patienceMs`. */
  async refreshIfDue(patienceMs: number): Promise<void> {
    if (this.#running === undefined && this.#nowMs() - this.#requestStartedMs >= this.#everyMs) {
      this.#requestStartedMs = this.#nowMs();
      if (this.#requestStartedMs - this.#failedMs > FAILURE_KEPT_MS) this.failure = null;
      this.#running = this.#run().finally(() => (this.#running = undefined));
    }
    const leftMs = patienceMs - this.pendingMs;
    if (this.#running !== undefined && leftMs > 0)
      await Promise.race([this.#running, delay(leftMs, undefined, { ref: false })]);
  }

  async #run(): Promise<void> {
    try {
      const value = await this.#ask();
      const atMs = this.#nowMs();
      this.last = { value, atMs, tookMs: Math.ceil(atMs - this.#requestStartedMs) };
      this.failure = null;
    } catch (thrown) {
      this.failure = messageOf(thrown);
      this.#failedMs = this.#nowMs();
    }
  }
}
