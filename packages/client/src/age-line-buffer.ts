/**
 * A client that watches an app can ask how far out of date its endpoint list may be. The agent then follows each group
 * of events with an "age line", which gives that age. The network may deliver the events and the line separately, so
 * this buffer holds the events back until their line has arrived. Each connection has its own buffer.
 */
import { isAgeLine, Transit } from "./list-age.js";

export class AgeLineBuffer {
  /** Estimates how long a line has spent in the network. */
  readonly #transit: Transit;
  readonly #waiting: unknown[] = [];

  constructor(requestSentMs: number) {
    this.#transit = new Transit(requestSentMs);
  }

  /**
   * Adds events, and releases all up to the last age line. Returns undefined if there is no such line yet. `ageMs`
   * includes the line's time in the network, and is undefined if the agent cannot tell the age.
   */
  add(events: readonly unknown[]): { events: unknown[]; ageMs: number | undefined } | undefined {
    this.#waiting.push(...events);
    const ready = this.#waiting.splice(0, this.#waiting.findLastIndex(isAgeLine) + 1);
    const line = ready.at(-1);
    if (!isAgeLine(line)) return undefined;
    const delayMs = this.#transit.delayMs(line, performance.now());
    return { events: ready, ageMs: line.ageMs === undefined ? undefined : line.ageMs + delayMs };
  }
}
