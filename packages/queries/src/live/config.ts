/**
 * The limits and timeouts of live queries (SQL subscriptions), with their defaults. They extend the engine's limits
 * with those for its thread, its child processes and its clients. A _run_ executes a query in full in a child process,
 * which is needed for its first result, and whenever it cannot be updated incrementally.
 */
import { defaultLiveQueriesLimits, type LiveQueriesLimits } from "../engine/limits.ts";

export interface LiveQueriesConfig extends LiveQueriesLimits {
  /** The deadline of one run. A query that exceeds it fails, without affecting other queries. */
  readonly deadlineMs: number;
  /** The memory limit of a child process. A query that needs more fails. */
  readonly runBytesMax: number;
  /**
   * The most concurrent runs of new queries, of queries whose last run was quick, and of slow queries. Further runs
   * wait.
   */
  readonly runsMax: { readonly first: number; readonly quick: number; readonly slow: number };
  /** A run counts as quick if it uses at most this much processor time. */
  readonly quickMs: number;
  /** After this time, a first or quick run gives up its slot, and continues or restarts as a slow run. */
  readonly makeRoomMs: number;
  /** The least time between two runs of a query. It is also at least twice the processor time of the last run. */
  readonly runGapMs: number;
  /**
   * While the database's write-ahead log exceeds `walBytesMax`, new runs wait for up to `walPauseMs`. That is longer
   * than a run's deadline, so all runs finish, and the log can restart.
   */
  readonly walBytesMax: number;
  readonly walPauseMs: number;
  /** How long a process without work is kept. */
  readonly processIdleMs: number;
  /** The time between runs of a query that reads internal tables, whose changes are not reported. */
  readonly pollMs: number;
  /**
   * If the thread does not acknowledge changes for this long, it is replaced. Its streams end, and their clients can
   * resume.
   */
  readonly threadSilentMs: number;
  /** How long a query without clients is kept, so that they can reconnect and resume. */
  readonly idleMs: number;
  /** How long a query without clients is still updated. For the rest of `idleMs`, it is dormant. */
  readonly awakeMs: number;
  /**
   * How often the thread is polled while no rows change and a client is waiting for a _mark_, the line which says that
   * its rows are consistent.
   */
  readonly markEveryMs: number;
  /** If constant writes prevent a mark for this long, the query is run in full, which always allows one. */
  readonly markWithinMs: number;
  /** An idle stream is sent a space at this interval, to keep its connection open. */
  readonly keepAliveMs: number;
  /** The most clients, including those that are still waiting for their first line. Callers share this limit fairly. */
  readonly clientsMax: number;
  /**
   * The most change lines and bytes that are queued for one client before it is disconnected. One batch of changes and
   * one run always fit.
   */
  readonly clientLinesMax: number;
  readonly clientBytesMax: number;
  /** The most changed keys in one message to the thread. It is small, so that new clients do not wait long. */
  readonly keysPerRequestMax: number;
}

export const defaultLiveQueriesConfig: LiveQueriesConfig = {
  ...defaultLiveQueriesLimits,
  deadlineMs: 10_000,
  runBytesMax: 1 << 30,
  runsMax: { first: 1, quick: 2, slow: 2 },
  quickMs: 50,
  makeRoomMs: 500,
  runGapMs: 20,
  walBytesMax: 384 << 20,
  walPauseMs: 12_000,
  processIdleMs: 10_000,
  pollMs: 1000,
  threadSilentMs: 30_000,
  idleMs: 600_000,
  awakeMs: 5000,
  markEveryMs: 20,
  markWithinMs: 250,
  keepAliveMs: 15_000,
  clientsMax: 4096,
  clientLinesMax: 10_000,
  clientBytesMax: 4 * 1024 * 1024,
  keysPerRequestMax: 200,
};
