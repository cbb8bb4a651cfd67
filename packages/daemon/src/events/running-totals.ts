/**
 * Adds up the rows of a caller's repeated actions, so that they share one entry in the event log. For example, a script
 * that deletes 500 rows ten times within a minute produces one event, whose detail grows to `5000 rows`.
 */
import type { Actor, RecordedAction } from "@patina/api";
import type { EventStart } from "@patina/database";

/** A caller's rows are added up in one event for this long. */
const COUNTED_FOR_MS = 60_000;
/**
 * The most running totals that are kept. Beyond this, the oldest is dropped, and its caller's next rows start a new
 * event.
 */
const COUNTS_MAX = 1000;

interface RunningTotal {
  /** The event in which the total is recorded. */
  readonly start: EventStart;
  readonly sinceMs: number;
  rows: number;
}

export class RunningTotals {
  readonly #totals = new Map<string, RunningTotal>();

  /** Returns the caller's total for this action. If there is none, it starts at zero with the event from `newEvent`. */
  findOrStart(actor: Actor, recorded: RecordedAction, nowMs: number, newEvent: () => EventStart): RunningTotal {
    const key = JSON.stringify([actor.caller?.name, actor.from, actor.operation, recorded.action, recorded.subject]);
    this.#dropOld(nowMs);
    const total = this.#totals.get(key) ?? { start: newEvent(), sinceMs: nowMs, rows: 0 };
    this.#totals.set(key, total);
    return total;
  }

  /** Drops expired totals, and also the oldest one if the map is full. */
  #dropOld(nowMs: number): void {
    for (const [key, { sinceMs }] of this.#totals) {
      if (nowMs - sinceMs > COUNTED_FOR_MS || this.#totals.size >= COUNTS_MAX) this.#totals.delete(key);
    }
  }
}
