/** A clock for tests, whose time passes only when a test runs it. */
import { must } from "@patina/base";
import type { Clock } from "../clock.ts";

export class VirtualClock implements Clock {
  #nowMs = 1_000_000;
  #timers: { readonly atMs: number; run: (() => void) | undefined }[] = [];

  now = () => ({ wallMs: this.#nowMs, monotonicMs: this.#nowMs });
  monotonicMs = (): number => this.#nowMs;

  after(ms: number, run: () => void): () => void {
    const timer = { atMs: this.#nowMs + ms, run: run as (() => void) | undefined };
    this.#timers.splice(this.#timers.findLastIndex(({ atMs }) => atMs <= timer.atMs) + 1, 0, timer);
    return () => void (timer.run = undefined);
  }

  /** Also runs what waiting promises start. */
  async run(forMs: number): Promise<void> {
    const endMs = this.#nowMs + forMs;
    while ((this.#timers[0]?.atMs ?? Infinity) <= endMs) {
      const { atMs, run } = must(this.#timers.shift(), "a timer");
      this.#nowMs = Math.max(this.#nowMs, atMs);
      run?.();
      await Promise.resolve();
    }
    this.#nowMs = endMs;
  }

  /** Time passes while nothing runs. */
  skip(ms: number): void {
    this.#nowMs += ms;
  }
}
