/**
 * The deadline of the incremental update that a live query (a SQL subscription) is making. All queries share one thread
 * and one SQLite connection, so they also share this object: a query sets `untilMs` before its update, and its
 * statements call `throwIfPassed` while they run.
 */
import { AppError } from "@patina/base";

export class Deadline {
  untilMs = 0;
  readonly #nowMs: () => number;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  throwIfPassed(): void {
    if (this.#nowMs() > this.untilMs) throw new AppError("sql-deadline", "the query has used up its time");
  }
}
