/** The limits of live queries. */
import { defaultLiveQueriesLimits, type LiveQueriesLimits } from "../engine/limits.js";

export interface LiveQueriesConfig extends LiveQueriesLimits {
  /** The deadline of one run of a whole query. A late query ends, and no other. */
  readonly deadlineMs: number;
  /** The memory of a process that runs whole queries. A query that needs more ends. */
  readonly runBytesMax: number;
  /** Runs at the same time: of new queries, of those whose last run was quick, and of the others. Further ones wait. */
  readonly runsMax: { readonly first: number; readonly quick: number; readonly slow: number };
  /** The processor time of a quick run. */
  readonly quickMs: number;
  /** After this time a new or quick run makes room, and goes on or starts again as a slow one. */
  readonly makeRoomMs: number;
  /** The least time between two runs of a query. It is also at least twice the processor time of the last run. */
  readonly runGapMs: number;
  /** While the database's write-ahead log is longer, no run begins, for up to this time: longer than a run's deadline. */
  readonly walBytesMax: number;
  readonly walPauseMs: number;
  /** How long a process without work is kept. */
  readonly processIdleMs: number;
  /** The time between runs of a query that reads tables of the engine. */
  readonly pollMs: number;
  /** A thread that does not take changes for this long is replaced. Its streams end, and their clients can resume. */
  readonly threadSilentMs: number;
  /** How long a query without clients is kept, so that they can reconnect and resume. */
  readonly idleMs: number;
  /** For this part of that time it still follows changes. Then it is dormant. */
  readonly awakeMs: number;
  /** While a client waits for a mark and no keys change, the thread is asked at this interval. */
  readonly markEveryMs: number;
  /** If writes leave no moment for a mark within this time, the query runs as a whole. */
  readonly markWithinMs: number;
  /** A stream without events gets a space at this interval. */
  readonly keepAliveMs: number;
  /** Clients, including those that wait for their first line. Callers share them. */
  readonly clientsMax: number;
  /** Change lines queued for one client. A client beyond the limit is disconnected. One batch and one whole run always fit. */
  readonly clientLinesMax: number;
  readonly clientBytesMax: number;
  /** Keys per request: few, so that new clients do not wait long. */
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
