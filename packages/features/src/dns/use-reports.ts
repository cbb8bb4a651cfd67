/**
 * Tells the main thread which DNS names clients are still querying. The DNS thread serves cached names by itself, so
 * without these reports the main thread would consider even a busy name idle, and evict it. Each cache hit is noted
 * here, and a report lists each name once.
 */
import type { ToMainThread } from "./protocol.js";
import type { Bytes } from "./wire.js";

/**
 * Names in use are reported after this much time, or this many cache misses ("questions" to the main thread). That is
 * well before the main thread would evict them, either as idle or to make room for a flood of new names.
 */
const REPORT_USE_EVERY = { ms: 5000, questions: 500 };

export interface ReportedName {
  readonly key: Bytes;
  /** The number of the latest report that lists this name, if any does. */
  reportedIn: number | undefined;
}

export class UseReports {
  readonly #send: (message: ToMainThread) => void;
  #nextReport = { number: 0, keys: [] as Bytes[] };
  #questionsSinceReport = 0;
  #lastReportMs = -Infinity;

  constructor(send: (message: ToMainThread) => void) {
    this.#send = send;
  }

  noteUse(name: ReportedName): void {
    if (name.reportedIn === this.#nextReport.number) return;
    name.reportedIn = this.#nextReport.number;
    this.#nextReport.keys.push(name.key);
  }

  /** Counts a cache miss. `heartbeatMs`, the time of the main thread's latest heartbeat, serves as the clock. */
  noteQuestion(heartbeatMs: number): void {
    this.#questionsSinceReport++;
    if (this.#questionsSinceReport >= REPORT_USE_EVERY.questions) this.#report(heartbeatMs);
  }

  reportIfDue(heartbeatMs: number): void {
    if (heartbeatMs - this.#lastReportMs >= REPORT_USE_EVERY.ms) this.#report(heartbeatMs);
  }

  #report(heartbeatMs: number): void {
    const { number, keys } = this.#nextReport;
    if (keys.length > 0) this.#send({ kind: "in-use", keys });
    this.#nextReport = { number: number + 1, keys: [] };
    this.#questionsSinceReport = 0;
    this.#lastReportMs = heartbeatMs;
  }
}
