/**
 * The state and the services that all live queries (SQL subscriptions) of one database share. `LiveQueries` builds this
 * context, and passes it to each `LiveQuery`. A _whole run_ executes a query's full SQL in a child process.
 */
import type { AppError } from "@patina/base";
import type { TrackerContext } from "./increments/change-tracker.ts";
import type { Journal } from "./journal.ts";
import type { Unit, Usage } from "./query-budget.ts";
import type { Run, RunRequest } from "./whole-runs.ts";

/** What the engine needs from the thread in which it runs. */
export interface RunPorts {
  /** A monotonic clock. */
  readonly nowMs: () => number;
  /** Yields to the event loop, so that other queries can make progress. */
  readonly pause: () => Promise<void>;
  /**
   * Queues a whole run. It must call `begin` before each attempt, which returns the request, or throws if the query has
   * ended.
   */
  readonly run: (id: string, begin: () => RunRequest) => Promise<Run>;
}

export interface QueryContext<Query> extends RunPorts, TrackerContext<Query> {
  /** Stores what clients have been sent, so that they can resume. */
  readonly journal: Journal;
  /** The queries that are in a whole run, and save the keys of changed rows until its result arrives. */
  readonly collecting: Set<Query>;
  /** The memory usage of all queries together. */
  readonly totals: Usage;
  /** Runs `work` in a read transaction, after a check for a new schema. */
  inOneSnapshot(work: () => void): void;
  /** Stores and sends the query's new changes. `runNumber` is given if a whole run has produced them. */
  publish(query: Query, runNumber?: number): void;
  /** Reports that the changes sent so far add up to the query's result in one snapshot. */
  onExact(id: string): void;
  /** Closes the query, and passes the error to its clients. */
  end(query: Query, error: AppError): void;
  /** The size to which the query is entitled, even if other callers' queries must be closed to make room. */
  fairSize(query: Query, unit: Unit): number;
  /** Closes queries of the callers that use the most, until the totals are within their limits. */
  evictUntilWithinLimits(): void;
}
