/** The latest answer to a question that many callers share. One request runs at a time, and no caller waits long for it. */
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "@patina/base";
import { monotonicMs } from "@patina/system";

/** After so long without a question, a failure says nothing about the present. */
const FAILURE_KEPT_MS = 5000;

export class Latest<T> {
  /** It stays after a failure. */
  last: { readonly value: T; readonly atMs: number; readonly tookMs: number } | undefined;
  /** Why the last request has failed. */
  failure: string | null = null;
  readonly #ask: () => Promise<T>;
  readonly #everyMs: number;
  readonly #nowMs: () => number;
  #askedMs = -Infinity;
  #failedMs = -Infinity;
  #running: Promise<void> | undefined;

  constructor(ask: () => Promise<T>, everyMs: number, nowMs = monotonicMs) {
    this.#nowMs = nowMs;
    this.#ask = ask;
    this.#everyMs = everyMs;
  }

  get ageMs(): number {
    return this.#nowMs() - (this.last?.atMs ?? -Infinity);
  }

  /** For how long the running request has had no answer. */
  get pendingMs(): number {
    return this.#running === undefined ? 0 : this.#nowMs() - this.#askedMs;
  }

  /** Asks again if that is due, and waits until the request is `patienceMs` old. */
  async refresh(patienceMs: number): Promise<void> {
    if (this.#running === undefined && this.#nowMs() - this.#askedMs >= this.#everyMs) {
      this.#askedMs = this.#nowMs();
      if (this.#askedMs - this.#failedMs > FAILURE_KEPT_MS) this.failure = null;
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
      [this.last, this.failure] = [{ value, atMs, tookMs: Math.ceil(atMs - this.#askedMs) }, null];
    } catch (thrown) {
      [this.failure, this.#failedMs] = [messageOf(thrown), this.#nowMs()];
    }
  }
}
