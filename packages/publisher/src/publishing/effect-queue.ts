/**
 * Collects the effects that a region's publisher and its components produce while they handle one input. An
 * effect is a request to the publisher's driver, such as "send these rows" or "wake me in 5 s". Of each kind of timer,
 * only the earliest counts.
 */
import type { Now } from "@patina/base";
import { Deadlines } from "./deadlines.ts";
import type { PublisherEffect, Deadline } from "./messages.ts";

export class EffectQueue {
  readonly #deadlines = new Deadlines();
  #effects: PublisherEffect[] = [];

  push(effect: PublisherEffect): void {
    this.#effects.push(effect);
  }

  pushAll(effects: readonly PublisherEffect[]): void {
    this.#effects.push(...effects);
  }

  wakeAfter(kind: Deadline, afterMs: number, now: Now): void {
    this.wakeAt(kind, now.monotonicMs + afterMs, now);
  }

  /** Requests a timer, unless one of this kind is already due by then. */
  wakeAt(kind: Deadline, atMs: number, now: Now): void {
    this.pushAll(this.#deadlines.arm(kind, atMs, now));
  }

  cancelTimer(kind: Deadline): void {
    this.#deadlines.cancel(kind);
  }

  /** Call it when a timer fires. Returns false if the timer has been cancelled or replaced. */
  acceptTimer(kind: Deadline, atMs: number): boolean {
    return this.#deadlines.take(kind, atMs);
  }

  /** Returns the effects in order, and empties the queue. */
  drain(): PublisherEffect[] {
    const effects = this.#effects;
    this.#effects = [];
    return effects;
  }
}
