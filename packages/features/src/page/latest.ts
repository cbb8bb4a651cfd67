/** The latest answer to a question that many callers share. One request runs at a time, and no caller waits long for it. */
import { setTimeout as delay } from "node:timers/promises";
import { messageOf } from "@patina/base";
import { monotonicMs } from "@patina/system";

export class Latest<T> {
  /** It stays after a failure. */
  last: { readonly value: T; readonly atMs: number; readonly tookMs: number } | undefined;
  /** Why the last request has failed. */
  failure: string | null = null;
  readonly #ask: () => Promise<T>;
  readonly #everyMs: number;
  #askedMs = -Infinity;
  #running: Promise<void> | undefined;

  constructor(ask: () => Promise<T>, everyMs: number) {
    this.#ask = ask;
    this.#everyMs = everyMs;
  }

  get ageMs(): number {
    return monotonicMs() - (this.last?.atMs ?? -Infinity);
  }

  /** For how long the running request has had no answer. */
  get pendingMs(): number {
    return this.#running === undefined ? 0 : monotonicMs() - this.#askedMs;
  }

  /** Asks again if that is due, and waits until the request is `patienceMs` old. */
  async refresh(patienceMs: number): Promise<void> {
    if (this.#running === undefined && monotonicMs() - this.#askedMs >= this.#everyMs) {
      this.#askedMs = monotonicMs();
      this.#running = this.#run().finally(() => (this.#running = undefined));
    }
    const leftMs = patienceMs - this.pendingMs;
    if (this.#running !== undefined && leftMs > 0)
      await Promise.race([this.#running, delay(leftMs, undefined, { ref: false })]);
  }

  async #run(): Promise<void> {
    try {
      const value = await this.#ask();
      const atMs = monotonicMs();
      [this.last, this.failure] = [{ value, atMs, tookMs: Math.ceil(atMs - this.#askedMs) }, null];
    } catch (thrown) {
      this.failure = messageOf(thrown);
    }
  }
}
