/** The border's timers: at most one of each kind counts, and none runs without a reason. */
import type { Now } from "@patina/base";
import type { BorderEffect, Deadline } from "./messages.js";

export class Deadlines {
  readonly #atMs = new Map<Deadline, number>();

  /** Returns the timer to start, unless an earlier one runs. */
  arm(kind: Deadline, atMs: number, now: Now): BorderEffect[] {
    if ((this.#atMs.get(kind) ?? Infinity) <= atMs) return [];
    this.#atMs.set(kind, atMs);
    return [{ kind: "wake", afterMs: Math.max(0, atMs - now.monotonicMs), timer: { kind, atMs } }];
  }

  cancel(kind: Deadline): void {
    this.#atMs.delete(kind);
  }

  /** A timer has ended. False if it was replaced or cancelled. */
  take(kind: Deadline, atMs: number): boolean {
    return this.#atMs.get(kind) === atMs && this.#atMs.delete(kind);
  }
}
