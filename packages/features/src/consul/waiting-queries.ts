/**
 * Limits how long Consul's blocking queries wait, and how many wait at once. At the limit, the caller with the most
 * queries has one ended early to make room for another caller, and its own further queries get status 429.
 */
import { FairShares } from "@patina/base";
import { ConsulError } from "@patina/consul-protocol";
import type { Daemon } from "@patina/daemon";
import { defaultConsulLimits } from "./limits.ts";

const JITTER_STEPS = 64;

/** The client of a blocking query. */
export interface Waiter {
  /** Identifies the caller, so that `waitingMax` can be divided fairly between callers. */
  readonly share: string;
  /** Aborts when the client disconnects. */
  readonly gone: AbortSignal;
}

export type OnHold = Daemon["frontend"]["onHold"];

export class WaitingQueries {
  readonly #waiting = new FairShares<AbortController>();
  /** Counts all waits so far, to give each a different jitter. */
  #waits = 0;
  readonly #onHold: OnHold | undefined;

  constructor(onHold?: OnHold) {
    this.#onHold = onHold;
  }

  /**
   * Runs `work` as one of the waiting queries. Its signal aborts on the timeout, when the client disconnects, when the
   * query is evicted to make room for another caller, or when the agent is about to switch to restored data.
   */
  async run(
    waitMs: number,
    { share, gone }: Waiter,
    work: (waitEnded: AbortSignal) => Promise<unknown>,
  ): Promise<void> {
    if (gone.aborted) return;
    if (this.#waiting.size >= defaultConsulLimits.waitingMax) {
      const evicted = this.#waiting.itemToEvictFor(share);
      if (evicted === undefined)
        throw new ConsulError(429, `${this.#waiting.size} queries are waiting: ask another agent`);
      this.#waiting.delete(evicted);
      evicted.abort();
    }
    const waitEnded = new AbortController();
    // Add up to a sixteenth as jitter, so that clients that started together do not all time out together.
    const jitter = (this.#waits++ % JITTER_STEPS) / JITTER_STEPS / 16;
    const timer = setTimeout(() => waitEnded.abort(), waitMs * (1 + jitter));
    gone.addEventListener("abort", () => waitEnded.abort(), { once: true });
    const stopListening = this.#onHold?.(() => waitEnded.abort());
    this.#waiting.hold(waitEnded, share);
    try {
      await work(waitEnded.signal);
    } finally {
      this.#waiting.delete(waitEnded);
      clearTimeout(timer);
      stopListening?.();
    }
  }
}
