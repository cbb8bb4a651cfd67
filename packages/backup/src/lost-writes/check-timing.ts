/**
 * A cluster's backup can have writes that an agent lacks, for example if the only host that had them has died. Checking
 * for that costs requests to the object store, so an agent checks only at startup, at its turn among the members, and
 * more often while something is wrong. This class keeps that schedule.
 */
import { CheckTurns } from "../schedule/check-turns.ts";
import type { LostWritesWatchOptions } from "./watch-options.ts";

/** The interval between checks while writes are missing, or after a check has failed. */
const CHECK_AGAIN_MS = 30_000;

/** With more members than this, each one checks proportionally less often, because store requests cost money. */
const CHECKS_PER_INTERVAL_MAX = 15;

export class CheckTiming {
  readonly #options: LostWritesWatchOptions;
  /** The members take turns to check, in a five-minute rotation. */
  readonly #turns: CheckTurns;
  #lastStartedAtMs: number | undefined;
  #outcome: "pending" | "succeeded" | "failed" | undefined;

  constructor(options: LostWritesWatchOptions) {
    this.#options = options;
    this.#turns = new CheckTurns(options.database.cluster.name, options.self, options.others);
  }

  /** Returns whether a check is due. If it is this agent's turn, the call uses that turn up. */
  takeDueCheck(areWritesMissing: boolean): boolean {
    const { clock, takesTurns: hasBackupSchedule, others: otherMembers } = this.#options;
    const nowMs = clock.estimateMs();
    if (hasBackupSchedule && this.#turns.tryTakeTurn(nowMs)) return true;
    if (this.#lastStartedAtMs === undefined) return true;

    const needsRetry = this.isPendingOrFailed || areWritesMissing;
    if (!needsRetry) return false;
    const pauseMs = CHECK_AGAIN_MS * Math.max(1, otherMembers().length / CHECKS_PER_INTERVAL_MAX);
    return Math.abs(nowMs - this.#lastStartedAtMs) >= pauseMs; // The clock may have been set back.
  }

  get isPendingOrFailed(): boolean {
    return this.#outcome === "pending" || this.#outcome === "failed";
  }

  recordStart(): void {
    this.#lastStartedAtMs = this.#options.clock.estimateMs();
    this.#outcome = "pending";
  }

  recordOutcome(outcome: "succeeded" | "failed"): void {
    this.#outcome = outcome;
  }

  makeDueNow(): void {
    this.#lastStartedAtMs = undefined;
  }
}
