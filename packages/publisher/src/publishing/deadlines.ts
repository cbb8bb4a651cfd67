/**
 * Tracks the timers of a region's publisher, with at most one deadline of each kind. The publisher only
 * requests timers from its driver, and cannot stop them. When a timer fires, this class therefore checks whether it has
 * been cancelled or replaced by an earlier one. No timer repeats by itself.
 */
import type { Now } from "@patina/base";
import type { PublisherEffect, Deadline } from "./messages.ts";

export class Deadlines {
  readonly #atMs = new Map<Deadline, number>();

  /** Returns the effect that starts the timer, unless one of this kind is already due by then. */
  arm(kind: Deadline, atMs: number, now: Now): PublisherEffect[] {
    if ((this.#atMs.get(kind) ?? Infinity) <= atMs) return [];
    this.#atMs.set(kind, atMs);
    return [{ kind: "wake", afterMs: Math.max(0, atMs - now.monotonicMs), timer: { kind, atMs } }];
  }

  cancel(kind: Deadline): void {
    this.#atMs.delete(kind);
  }

  /** Call it when a timer fires. Returns false if the timer was replaced or cancelled. */
  take(kind: Deadline, atMs: number): boolean {
    return this.#atMs.get(kind) === atMs && this.#atMs.delete(kind);
  }
}
