/**
 * Holds back a watch's events until their age is known. On request, an agent follows its events with an age line, which
 * says how far out of date the endpoint list can be. Each connection has its own buffer.
 */
import { isAgeLine, Transit } from "./list-age.js";

export class AgeLineBuffer {
  /** Estimates how long a line has spent in the network. */
  readonly #transit: Transit;
  readonly #waiting: unknown[] = [];

  constructor(requestSentMs: number) {
    this.#transit = new Transit(requestSentMs);
  }

  /** Adds events, and releases all up to the last age line. Returns undefined if there is no such line yet. */
  add(events: readonly unknown[]): { events: unknown[]; ageMs: number | undefined } | undefined {
    this.#waiting.push(...events);
    const ready = this.#waiting.splice(0, this.#waiting.findLastIndex(isAgeLine) + 1);
    const line = ready.at(-1);
    if (!isAgeLine(line)) return undefined;
    const delayMs = this.#transit.delayMs(line, performance.now());
    return { events: ready, ageMs: line.ageMs === undefined ? undefined : line.ageMs + delayMs };
  }
}
