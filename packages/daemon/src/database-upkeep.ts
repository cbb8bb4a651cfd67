/**
 * Changes the database outside of replication: operators' repairs, housekeeping, and work on the _quarantine_, which
 * holds replicated changes that could not be applied.
 *
 * Normally the replication logic emits the events `changed`, which live queries need, and `store-failed`. This class
 * bypasses that logic, and so must emit those events itself.
 */
import type { AgentEvent } from "@patina/replication";
import { AppError, asAppError } from "@patina/base";
import type { BucketRow, QuarantineCursor, Repaired, ReplicatedDatabase } from "@patina/database";
import { Slices } from "@patina/system";
import { SWEEP_ENTRIES } from "./log-sweeping.ts";

export class DatabaseUpkeep {
  readonly #database: ReplicatedDatabase;
  readonly #emit: (event: AgentEvent) => void;
  #isStopped = false;

  constructor(database: ReplicatedDatabase, emit: (event: AgentEvent) => void) {
    this.#database = database;
    this.#emit = emit;
  }

  /**
   * Retries every quarantined change in small batches, and emits events for the rows that change. Throws `store-busy`
   * or `store-failed`, as a write does.
   */
  async retryQuarantined(): Promise<{ applied: number; remaining: number }> {
    let applied = 0;
    let cursor: QuarantineCursor | undefined;
    const slices = new Slices();
    do {
      const { outcome, next } = this.#reportingFailure(() => this.#database.retryQuarantined(cursor));
      applied += outcome.applied;
      cursor = next;
      if (outcome.rows.length > 0) this.#emit({ kind: "changed", source: "remote", rows: outcome.rows });
      for (const conflict of outcome.conflicts) this.#emit(conflict);
      await slices.yieldToRequests();
    } while (cursor !== undefined && !this.#isStopped);
    // After `stop`, the database may be closed, so the remaining changes cannot be counted.
    return { applied, remaining: this.#isStopped ? 0 : this.#database.quarantinedCount() };
  }

  /** Deletes a quarantined change, or returns false if it does not exist. Throws `store-busy` or `store-failed`. */
  discardQuarantined(change: QuarantineCursor): boolean {
    return this.#reportingFailure(() => this.#database.discardQuarantined(change));
  }

  /** Repairs some rows of a table from a peer's copy of those rows, and emits an event for the rows that change. */
  repair(table: string, localRows: readonly BucketRow[], peerRows: readonly BucketRow[]): Repaired {
    const repaired = this.#reportingFailure(() => this.#database.repairs.repair(table, localRows, peerRows));
    if (repaired.rows.length > 0) this.#emit({ kind: "changed", source: "remote", rows: repaired.rows });
    return repaired;
  }

  /** Runs one small batch of housekeeping. Returns whether another batch is needed. */
  sweep(): boolean {
    try {
      return this.#reportingFailure(() => !this.#database.refusesWrites && this.#database.maintain(SWEEP_ENTRIES));
    } catch (thrown) {
      if (!(thrown instanceof AppError)) throw thrown;
      // The database was busy or has failed, so the batch must run again. A failure has already been emitted.
      return true;
    }
  }

  /** Makes a running `retryQuarantined` return without another batch, because the database is about to close. */
  stop(): void {
    this.#isStopped = true;
  }

  /**
   * Runs `work`, and rethrows any error as an `AppError`. It also emits `store-failed`, unless the database was busy.
   */
  #reportingFailure<T>(work: () => T): T {
    try {
      return work();
    } catch (thrown) {
      const error = asAppError(thrown, "store-failed");
      if (error.code !== "store-busy") this.#emit({ kind: "store-failed", error });
      throw error;
    }
  }
}
