/**
 * Reports that this agent has been unable to take a base (a full checkpoint) for a long time. A series of failures
 * lasts until any member announces a new base.
 */
import { asAppError } from "@patina/base";
import type { ReplicatedDatabase } from "@patina/database";
import type { StoreClock } from "./store-clock.ts";

/**
 * Failing bases are reported only after this time, because deltas continue meanwhile, and another member may succeed.
 */
const BASE_FAILS_FOR_MS_MAX = 15 * 60_000;

interface FailureSeries {
  readonly lastGoodBase: string | undefined;
  readonly sinceMs: number;
  readonly latestReason: string;
}

export class BaseFailures {
  readonly #announcements: Pick<ReplicatedDatabase["checkpoints"], "list">;
  readonly #clock: Pick<StoreClock, "estimateMs">;
  #series: FailureSeries | undefined;

  constructor(announcements: Pick<ReplicatedDatabase["checkpoints"], "list">, clock: Pick<StoreClock, "estimateMs">) {
    this.#announcements = announcements;
    this.#clock = clock;
  }

  record(thrown: unknown): void {
    const { code, message, hint = "" } = asAppError(thrown);
    if (code === "not-ready") return; // An agent that is still catching up has not really failed.
    const sinceMs = this.#ongoingSeries()?.sinceMs ?? this.#clock.estimateMs();
    this.#series = { lastGoodBase: this.#newestBase(), sinceMs, latestReason: `${message}. ${hint}` };
  }

  /** The message for `patina status`, or undefined if all is well. */
  get fault(): string | undefined {
    const series = this.#ongoingSeries();
    if (series === undefined || this.#clock.estimateMs() - series.sinceMs <= BASE_FAILS_FOR_MS_MAX) return undefined;
    return `this agent failed to write a full checkpoint, and no other agent has written one since: ${series.latestReason}`;
  }

  #ongoingSeries(): FailureSeries | undefined {
    if (this.#series === undefined) return undefined;
    return this.#series.lastGoodBase === this.#newestBase() ? this.#series : undefined;
  }

  #newestBase(): string | undefined {
    return this.#announcements.list().find(({ level }) => level === "base")?.manifest;
  }
}
